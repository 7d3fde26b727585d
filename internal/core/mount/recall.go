package mount

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// maxRecalls is the length of a recall list. A new recall displaces the oldest one. Requesters repeat their
// recalls until the lease is released, so a displaced recall causes only a delay.
const maxRecalls = 128

// recallQueue holds the recalls that wait to be added to one session's list.
type recallQueue struct{ waiting []fsformat.Recall }

// recall asks a session to release a lease.
func (m *Machine) recall(holder fsformat.SessionID, r fsformat.Recall) {
	q := m.recalls[holder]
	if q == nil {
		q = &recallQueue{}
		m.recalls[holder] = q
		m.spawn(func(t *task) {
			for len(q.waiting) > 0 {
				m.sendRecalls(t, holder, q)
			}
			delete(m.recalls, holder)
		})
	}
	if !slices.Contains(q.waiting, r) {
		q.waiting = append(q.waiting, r)
	}
}

// sendRecalls tries once to add the waiting recalls to a session's list.
func (m *Machine) sendRecalls(t *task, holder fsformat.SessionID, q *recallQueue) {
	obj := t.get(holder.RecallKey())
	if obj.damaged {
		t.remove(holder.RecallKey())
		return
	}
	list, _ := fsformat.DecodeRecalls(obj.data) // a list that cannot be decoded is replaced
	n, added := min(len(q.waiting), maxRecalls), 0
	for _, r := range q.waiting[:n] {
		if !slices.Contains(list, r) {
			list = append(slices.DeleteFunc(list, func(old fsformat.Recall) bool { return old.Page == r.Page && old.Tenure < r.Tenure }), r)
			added++
		}
	}
	if added > 0 {
		if _, ok := t.swap(holder.RecallKey(), obj.revision, fsformat.EncodeRecalls(list[max(len(list)-maxRecalls, 0):])); !ok {
			return
		}
	}
	m.stats.RecallsSent += uint64(added)
	q.waiting = q.waiting[n:]
}

// watchRecalls reads the mount's own recall list whenever the list changes.
func (m *Machine) watchRecalls(t *task) {
	var seen foci.Version
	for {
		version := t.await(m.id.RecallKey(), seen, m.cfg.Super.TTL)
		if version == seen {
			continue
		}
		obj := t.get(m.id.RecallKey())
		seen = newer(version, obj.version)
		m.recallList, _ = fsformat.DecodeRecalls(obj.data)
		m.matchRecalls()
	}
}

// matchRecalls marks the leases that the recall list names. It also runs after the mount has taken a lease,
// because a recall can arrive before the response to the write that took the lease.
func (m *Machine) matchRecalls() {
	for _, r := range m.recallList {
		p := m.pages[r.Page]
		if p == nil || p.lease == noLease || p.Tenure != r.Tenure {
			continue
		}
		p.promised = p.promised || r.Write
		if !p.recalled {
			m.stats.RecallsReceived++
			p.contendedUntil = m.now + m.cfg.IdleRelease
			m.giveUp(p)
		}
	}
}

// giveUp schedules the release of a lease.
func (m *Machine) giveUp(p *page) {
	p.recalled = true
	m.reviewLeasesAt(p.heldSince + m.cfg.MinHold)
}
