package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// peer is what the mount knows about another session.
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
	inspecting bool
}

func (m *Machine) peer(id fsformat.SessionID) *peer {
	p := m.peers[id]
	if p == nil {
		m.limits.retain(stateCost)
		p = &peer{id: id, checkedAt: longAgo}
		m.peers[id] = p
	}
	return p
}

// readPeer reads a session object and updates what the mount knows about the session.
func (m *Machine) readPeer(t *task, p *peer) object {
	obj := t.get(p.id.Key())
	record, err := fsformat.DecodeSession(obj.data)
	p.checkedAt = max(p.checkedAt, obj.asked)
	p.damaged = err != nil && !obj.missing()
	switch {
	case p.damaged:
		m.reportDamage(p.id.Key())
	case p.ended && record.State < p.record.State:
		// A concurrent read has returned a later state.
	default:
		if record.Beat != p.record.Beat {
			p.quietSince = m.now
		}
		m.limits.retain(len(record.Host) + len(record.Path) - len(p.record.Host) - len(p.record.Path))
		p.record = record
		if !p.ended && (obj.missing() || record.State >= fsformat.Recovered) {
			p.ended, p.endedAt = true, m.now
		}
	}
	return obj
}

// inspect checks whether a session has ended, and recovers the session if its heartbeat has stopped. If
// another task is already inspecting the session, inspect waits for that task instead.
func (m *Machine) inspect(t *task, p *peer) {
	if p.inspecting {
		t.until(func() bool { return !p.inspecting })
		return
	}
	if p.ended {
		return
	}
	p.inspecting = true
	defer func() { p.inspecting = false }()
	obj := m.readPeer(t, p)
	// After an outage of the store, every session has missed heartbeats. The time therefore counts only
	// while this mount's own heartbeats succeed.
	expired := m.leasesValid() && obj.asked-max(p.quietSince, m.healthySince) >= m.cfg.Super.TTL
	if !p.ended && !p.damaged && (expired || p.record.State == fsformat.Dead) {
		m.recover(t, p, obj)
	}
}

// otherSessions lists the stored sessions other than the mount's own.
func (m *Machine) otherSessions(t *task) (peers []*peer) {
	t.list(fsformat.SessionPrefix, "", func(keys []string) bool {
		for _, key := range keys {
			if id, ok := fsformat.ParseSessionKey(key); ok && id != m.id {
				peers = append(peers, m.peer(id))
			}
		}
		return true
	})
	return peers
}

// watchPeer inspects a session until it has ended, it is damaged, or done reports true.
func (m *Machine) watchPeer(t *task, p *peer, done func() bool) {
	for polls := 0; ; polls++ {
		if m.inspect(t, p); p.ended || p.damaged || done() {
			return
		}
		t.sleep(m.backoff(polls))
	}
}
