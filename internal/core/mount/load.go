package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// request asks for a page's content as of a time, or for its lease.
func (m *Machine) request(p *page, since time.Duration, lease bool) {
	p.wantSince = max(p.wantSince, since)
	p.wantLease = p.wantLease || lease
	if p.loading || !p.wanted() {
		return
	}
	p.loading = true
	m.spawn(func(t *task) {
		m.revalidateInBulk(t, p)
		for p.wanted() {
			switch {
			case m.cfg.Snapshot != 0:
				m.loadFromSnapshot(t, p)
			case m.cfg.ReadOnly:
				m.loadWithJournal(t, p)
			default:
				m.load(t, p)
			}
		}
		p.loading, p.blockedBy = false, 0
	})
}

// wanted reports whether calls are waiting for a read or a lease that can start now.
func (p *page) wanted() bool {
	p.wantLease = p.wantLease && p.pins > 0
	return p.lease == noLease && (p.wantLease || p.wantContent || p.state == pageUnknown || p.validAt < p.wantSince)
}

// fetchPage reads a page's object. If known is not nil and still current, its rows are reused,
// unless calls are waiting for rows that it has shed.
func (m *Machine) fetchPage(t *task, id fsformat.PageID, known *fetched) fetched {
	var s fetched
	if known != nil && known.state == pageLoaded && (known.shed == nil || !m.pages[id].wantLease && !m.pages[id].wantContent) {
		s = *known
	}
	obj := t.getChanged(id.Key(), s.revision)
	if obj.unchanged {
		s.validAt = obj.asked
		return s
	}
	return m.decodePage(id, id.Key(), obj)
}

// decodePage decodes a page, or a saved copy of the page, that was read from a key.
func (m *Machine) decodePage(id fsformat.PageID, key string, obj object) fetched {
	m.stats.PagesRead++
	content, err := fsformat.DecodePage(id, obj.data)
	switch {
	case obj.missing():
		return unusable(id, pageMissing, obj.asked)
	case err != nil:
		m.reportDamage(key)
		return unusable(id, pageDamaged, obj.asked)
	}
	return fetched{Page: content, revision: obj.revision, state: pageLoaded, validAt: obj.asked}
}

func unusable(id fsformat.PageID, state pageState, at time.Duration) fetched {
	return fetched{Page: fsformat.Page{ID: id}, state: state, validAt: at}
}

// settle checks whether a page that was read is current. If a session may have newer changes to the page in
// memory or in its journal, settle returns that session. Otherwise it returns nil.
func (m *Machine) settle(s *fetched) (holder *peer) {
	if s.state != pageLoaded || s.Holder == 0 {
		return nil
	}
	holder = m.peer(s.Holder)
	if !holder.ended || holder.endedAt >= s.validAt {
		return holder
	}
	if holder.record.Disowns(&s.Page) {
		*s = unusable(s.ID, pageMissing, s.validAt)
	}
	return nil
}

// load reads a page and takes its lease, for as long as calls are waiting for either. If another session has
// the lease, load recalls it. A reader is satisfied once that lease has ended, even if the session has taken a
// new one, because the release stored every change that was made before the read began.
func (m *Machine) load(t *task, p *page) {
	s := p.fetched
	var blocked *fetched // blocked is the last read that found the page leased.
	polls := 0
	for p.wanted() {
		if p.wantLease && m.now < p.yieldUntil {
			t.await(p.ID.Key(), p.revision.version, p.yieldUntil-m.now)
			p.yieldUntil = 0
		}
		s = m.fetchPage(t, p.ID, &s)
		holder := m.settle(&s)
		if holder == nil {
			if m.install(p, s); s.state != pageLoaded {
				p.wantLease = false
			} else if p.wanted() && p.wantLease && p.shed == nil {
				m.acquire(t, p)
			}
			continue
		}
		if holder.id == m.id {
			// The page was unreadable when the mount checked the outcome of a write to it. Only a recovery can
			// tell which changes the page lacks.
			t.abandon(EIO)
		}
		if blocked != nil && s.Tenure > blocked.Tenure {
			released := s
			released.validAt = blocked.validAt
			m.install(p, released)
			polls = 0
		}
		blocked, p.blockedBy = new(s), holder.id
		if !p.wanted() {
			return
		}
		if polls > 0 || holder.checkedAt < m.now-m.cfg.pollInterval() {
			m.inspect(t, holder)
		}
		switch {
		case holder.ended:
		case holder.damaged:
			m.install(p, unusable(p.ID, pageDamaged, m.now))
			p.wantLease = false
		default:
			m.recall(holder.id, fsformat.Recall{Page: p.ID, Tenure: s.Tenure, Write: p.wantLease})
			t.await(p.ID.Key(), s.revision.version, min(m.backoff(polls)+2*m.cfg.MinHold, m.cfg.pollInterval()))
			polls++
		}
	}
}

// acquire tries once to take the lease of a page whose cached content is current and not leased.
func (m *Machine) acquire(t *task, p *page) {
	// The mount's earlier slots may contain changes from a previous lease. Applied keeps recovery from
	// repeating them over the changes that other mounts have made since.
	leased := fsformat.Page{ID: p.ID, Holder: m.id, Tenure: p.Tenure + 1, Applied: m.written, Rows: p.Rows, History: p.History}
	if rev, ok := t.swap(p.ID.Key(), p.revision, leased.Encode()); ok {
		p.Page, p.revision = leased, rev
		m.beginLease(p)
		m.separateFiles(p)
		m.matchRecalls()
	}
}
