package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// peerTable reads the objects and the journals of other sessions, and remembers the state of each session.
type peerTable struct {
	*env
	session *session

	byID map[fsformat.SessionID]*peer
	// journaled holds the new pages that a read-only mount had seen in journals when it opened its session.
	journaled map[fsformat.PageID]creation
}

// peer holds the mount's knowledge of another session.
type peer struct {
	id     fsformat.SessionID
	record fsformat.Session // record is the zero value if the session has ended cleanly.
	// ended reports that the session's leases and locks are void. The mount learned this at endedAt.
	ended   bool
	endedAt time.Duration
	// damaged reports that the session or its journal cannot be read, so its pages are unusable.
	damaged bool

	checkedAt  time.Duration // checkedAt is when the last read of the session object was sent.
	quietSince time.Duration // quietSince is when the mount first saw the current heartbeat.
	beatTime   int64         // beatTime is the timestamp of the session object, in Unix nanoseconds.
	inspecting bool

	reportedUntil time.Duration // reportedUntil is when the mount may next log [OpenOnOtherHost] for the session.
}

func (pt *peerTable) get(id fsformat.SessionID) *peer {
	p := pt.byID[id]
	if p == nil {
		pt.limits.retain(stateCost)
		p = &peer{id: id, checkedAt: longAgo}
		pt.byID[id] = p
	}
	return p
}

// read reads a session object and updates what the mount knows about the session.
func (pt *peerTable) read(t *task, p *peer) object {
	obj := t.get(p.id.Key())
	record, err := fsformat.DecodeSession(obj.data)
	p.checkedAt = max(p.checkedAt, obj.asked)
	p.damaged = err != nil && !obj.missing()
	switch {
	case p.damaged:
		pt.reportDamage(p.id.Key())
	case p.ended && record.State < p.record.State:
		// A concurrent read has returned a later state.
	default:
		if record.Beat != p.record.Beat {
			p.quietSince = pt.now
		}
		pt.limits.retain(len(record.Host) + len(record.Path) - len(p.record.Host) - len(p.record.Path))
		p.record, p.beatTime = record, obj.version.Time
		if !p.ended && (obj.missing() || record.State >= fsformat.Recovered) {
			p.ended, p.endedAt = true, pt.now
		}
	}
	return obj
}

// list lists the stored sessions other than the mount's own.
func (pt *peerTable) list(t *task) (peers []*peer) {
	t.list(fsformat.SessionPrefix, "", func(keys []string) bool {
		for _, key := range keys {
			if id, ok := fsformat.ParseSessionKey(key); ok && id != pt.session.id {
				peers = append(peers, pt.get(id))
			}
		}
		return true
	})
	return peers
}

// settle checks whether a page that was read is current. If a session may have newer changes to the page in
// memory or in its journal, settle returns that session. Otherwise it returns nil.
func (pt *peerTable) settle(s *fetched) (holder *peer) {
	if s.state != pageLoaded || s.Holder == 0 {
		return nil
	}
	holder = pt.get(s.Holder)
	if !holder.ended || holder.endedAt >= s.validAt {
		return holder
	}
	if holder.record.Disowns(&s.Page) {
		*s = unusable(s.ID, pageMissing, s.validAt)
	}
	return nil
}

// isSettled reports whether a cached page cannot change without a new version of its object.
func (pt *peerTable) isSettled(p *page) bool {
	s := p.fetched
	return p.lease == noLease && pt.settle(&s) == nil && s.state == pageLoaded && s.revision.exists()
}

// withoutEnded drops the ended sessions from a list. It reads sessions only until it finds a live one.
func (pt *peerTable) withoutEnded(t *task, sessions []fsformat.SessionID) []fsformat.SessionID {
	for _, id := range sessions {
		p := pt.get(id)
		if !p.ended && p.checkedAt < pt.now-pt.cfg.nameLeaseTime() {
			pt.read(t, p)
		}
		if !p.ended {
			break
		}
	}
	return slices.DeleteFunc(sessions, func(id fsformat.SessionID) bool { return pt.get(id).ended })
}

// journalEnd says why a journal has no further slot.
type journalEnd uint8

const (
	atEmptySlot journalEnd = iota
	atSeal
	atDamage
)

// readSlots appends the following slots of the journal to r. It reads more slots at once as the journal
// turns out to be long.
func (pt *peerTable) readSlots(t *task, r *slotRange) journalEnd {
	type read struct {
		key string
		obj object
	}
	for window := 1; ; window = min(2*window, maxParallel) {
		reads := make([]*read, window)
		for i := range reads {
			reads[i] = &read{key: r.session.SlotKey(r.end() + uint64(i))}
		}
		inParallel(t, reads, func(t *task, r *read) { r.obj = t.get(r.key) })
		for _, read := range reads {
			slot, err := fsformat.DecodeSlot(read.obj.data)
			switch {
			case read.obj.missing():
				return atEmptySlot
			case err != nil:
				pt.reportDamage(read.key)
				return atDamage
			case slot.Seal:
				return atSeal
			}
			pt.limits.retainSlot(&slot, len(read.obj.data))
			r.slots = append(r.slots, slot)
		}
	}
}
