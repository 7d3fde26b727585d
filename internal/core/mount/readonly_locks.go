package mount

import "github.com/foci-store/foci/internal/protocol/fsformat"

// A stored lock needs a session, but most read-only mounts never take a lock, and a session slows other mounts down. A
// read-only mount therefore decides at its first lock:
//
//   - If the store lets the mount write, the mount opens a session and keeps it. The mount then follows the protocol of
//     a writable mount, and only refuses its callers' changes.
//   - Otherwise the mount keeps its locks in memory. They conflict with each other and wait for the stored locks, but
//     other mounts cannot see them.
//
// A mount of a snapshot also keeps its locks in memory. It ignores the stored locks, which belonged to the live file.

// writeAccess is a read-only mount's knowledge of whether it can open a session.
type writeAccess uint8

const (
	accessUnknown writeAccess = iota
	accessProbing
	accessDenied
	accessGranted // [Machine.Run] opens the session.
)

// awaitLockSession ends the attempt of a read-only mount, unless the mount must keep its locks in memory.
func (c *Call) awaitLockSession() {
	if f := &c.m.follower; f.cfg.Snapshot == 0 && f.writeAccess != accessDenied {
		f.startWriteProbe()
		c.waitOn(WaitSession, 0)
	}
}

func (f *follower) startWriteProbe() {
	if f.writeAccess == accessUnknown {
		f.writeAccess = accessProbing
		f.spawn(f.probeWrites)
	}
}

// probeWrites skips one session ID, to learn whether the store accepts the mount's writes. A mount that opened its
// session at once could not serve reads while the store refuses the session.
func (f *follower) probeWrites(t *task) {
	for failures := 0; ; failures++ {
		obj := t.get(fsformat.CounterKey)
		f.incarnation.confirm(t, f.tick())
		status := Damaged
		if next, ok := nextCounter(&obj, f.cfg.Nonce); ok {
			status = t.send(Request{Kind: Swap, Key: fsformat.CounterKey, Data: next.Encode(), Version: obj.version, Priority: Essential}).Status
		}
		switch status {
		case OK:
			f.writeAccess = accessGranted
			return
		case Conflict, Unavailable:
			t.sleep(f.cfg.backoff(failures))
		default:
			f.writeAccess = accessDenied
			f.emit(Event{Kind: LocksNotStored, Status: status})
			return
		}
	}
}

// openLockSession turns a read-only mount into a mount with a session.
func (m *Machine) openLockSession() {
	m.stopTasks()
	m.cfg.ReadOnly, m.cfg.onlyLocks = false, true
	m.incarnation.interrupt()
	m.peers.rememberNewPages(m.follower.tails)
	m.resetSessionParts(m.session.restarts + 1)
	m.spawn(func(t *task) { m.startSession(t, 0) })
}

// creation is the slot that has created a page.
type creation struct {
	session fsformat.SessionID
	slot    uint64
}

// rememberNewPages records the pages that may exist only in the given journals. A writable mount learns of a page only
// after the page is stored, but the callers of a read-only mount may already use the inodes in these pages.
func (pt *peerTable) rememberNewPages(tails map[fsformat.SessionID]*tail) {
	pt.journaled = map[fsformat.PageID]creation{}
	for _, tl := range tails {
		for i, slot := range tl.slots {
			for _, change := range slot.Changes {
				if change.Created {
					pt.journaled[change.Page] = creation{tl.session, tl.first + uint64(i)}
				}
			}
		}
	}
}

// recallJournaled asks the creator of a missing page to store it, if the page may exist only in the creator's journal.
// It reports whether the caller must read the page again.
func (l *loader) recallJournaled(t *task, p *page, polls int) bool {
	created, ok := l.peers.journaled[p.ID]
	if !ok {
		return false
	}
	creator := l.peers.get(created.session)
	l.recovery.inspect(t, creator)
	if creator.ended || creator.damaged || creator.record.First > created.slot {
		l.peers.forgetNewPage(p.ID)
		return true
	}
	p.blockedBy = creator.id
	l.recall(p, creator.id, 0)
	t.sleep(l.cfg.backoff(polls))
	return true
}

func (pt *peerTable) forgetNewPage(id fsformat.PageID) { delete(pt.journaled, id) }

// holdsLocks reports whether the locks of another session on a file are in force.
func (c *Call) holdsLocks(id fsformat.SessionID, n *node) bool {
	m, alive := c.m, c.sessionAlive(id)
	if !m.cfg.ReadOnly {
		return alive
	}
	p := m.peers.get(id)
	if !alive {
		// The session may have changed the file between the read of the page and the session's end.
		c.since = max(c.since, p.endedAt)
		c.readNode(n.ino)
		return false
	}
	// The mount cannot recover a dead session, and there may be no other mount to do so. An outage of the store also
	// silences a session, so the time of an outage does not count.
	return p.checkedAt-max(p.quietSince, m.retrier.troubledAt) < m.cfg.Super.TTL
}
