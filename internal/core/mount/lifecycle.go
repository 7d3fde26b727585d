package mount

import "github.com/foci-store/foci/internal/protocol/fsformat"

// startSession opens a new session and starts its tasks. If previous is not 0, it first recovers that session.
func (m *Machine) startSession(t *task, previous fsformat.SessionID) {
	if previous != 0 {
		m.incarnation.confirm(t, m.tick())
		// Wait for the old session's writes. A block that arrived after the recovery's sweep would leak.
		t.until(func() bool { return len(m.abandonedWrites) == 0 })
		m.recovery.recoverOwn(t, previous)
	}
	m.session.open(t)
	m.incarnation.confirm(t, m.tick()) // The new session must be in the file system of the previous session.
	if m.cfg.onlyLocks && previous == 0 && !m.incarnation.hasSuperblock(t) {
		t.failRemoved()
	}
	m.incarnation.adopt()
	if m.cfg.opensFromCache() {
		m.spawn(m.follower.proveAccess)
	}
	m.nameLease.join()
	m.spawn(m.treeLease.run)
	// The session object exists before this read. A freeze that the read misses therefore waits for this session.
	freeze := m.freeze.read(t)
	m.spawn(func(t *task) { m.freeze.watch(t, freeze) })
	m.spawn(m.flusher.run)
	m.spawn(m.checkpoints.run)
	m.spawn(m.leases.watchRecalls)
	m.spawn(m.freezer.acknowledgeFreezes)
	m.spawn(m.freezer.acknowledgeNotices)
	m.spawn(m.defrag.run)
	m.spawn(m.compactor.run)
	m.spawn(m.janitor.run)
	m.spawn(m.patrol.run)
	m.session.markReady()
	m.emit(Event{Kind: SessionStarted, Session: m.session.id})
	t.until(func() bool { return m.closing })
	m.endSession(t)
}

// endSession stores everything and removes the session object, which voids all leases and locks at once.
func (m *Machine) endSession(t *task) {
	m.freezer.wantStage(notFrozen)
	m.checkpoints.storeAll(t)
	t.until(func() bool { return m.checkpoints.trimming == 0 && !m.freezer.running })
	m.tally.deposit(t)
	m.incarnation.disown()
	m.session.close()
}

// restart discards a lost session and starts the next one.
func (m *Machine) restart() {
	m.stopTasks()
	event := Event{Kind: SessionLost, Session: m.session.id, Err: m.files.loseSession()}
	m.emit(event)
	m.stats.SessionsLost++
	m.incarnation.interrupt()
	m.resetSessionParts(m.session.restarts + 1)
	m.resumeAfterLoss()
	m.spawn(func(t *task) { m.startSession(t, event.Session) })
}

// Ready waits until the session is open.
func (c *Call) Ready() (err error) {
	defer c.finish(&err)
	c.enter()
	return nil
}

// Shutdown stores all changes and ends the session. Later calls fail with EBADF. Shutdown reports lost
// changes that no Sync has reported. If the store is full, Shutdown gives up after one TTL, unless that would
// lose a file whose close has succeeded. Shutdown first spends up to one TTL on freeing the space of recent holes.
func (c *Call) Shutdown() error {
	m := c.m
	if deadline := c.start + m.cfg.Super.TTL; !m.closing && m.fatal == 0 && m.now < deadline && m.compactor.hurry() {
		m.wakeCallsAt(deadline)
		return ErrWait
	}
	if c.syncSlot == 0 {
		c.syncSlot = m.journal.lastSlot() + 1
	}
	// The janitor must keep working while unstored data may need the space that emptying the trash frees.
	if !m.closing && m.fatal == 0 && len(m.uploads.unstored) > 0 && m.journal.committed < c.syncSlot-1 && m.space.isLow() {
		m.journal.flushUpTo(m.journal.lastSlot())
	} else if !m.closing {
		m.beginClosing()
	}
	// A mount that has stored only locks loses nothing if it leaves its session to expire.
	giveUp := c.start + m.cfg.Super.TTL
	if m.cfg.ReadOnly || m.cfg.onlyLocks && m.now >= giveUp {
		m.fail(EBADF)
	} else if m.cfg.onlyLocks {
		m.wakeCallsAt(giveUp)
	}
	switch {
	case m.fatal == 0 && c.refusal() != 0 && m.originals.closedIn <= m.journal.committed &&
		m.now-c.start >= m.cfg.Super.TTL:
		return c.refusal()
	case m.fatal == 0 && m.retrier.denied:
		return EACCES
	case m.fatal == 0:
		return ErrWait
	case m.fatal != EBADF:
		return m.fatal
	}
	return m.files.loss.report(nil, c.losses).asError()
}
