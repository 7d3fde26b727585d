package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// session holds the state that belongs to one session of the mount.
type session struct {
	id    fsformat.SessionID
	ready bool  // ready reports that calls may run.
	lost  Errno // lost is set when the session must be abandoned, and says why.
	// stuck is set while the store refuses even metadata for lack of space.
	stuck Errno
	// denied is set once the store has denied a request for a whole TTL. Calls then fail instead of waiting.
	denied bool

	record       fsformat.Session // record is the content for the next write of the session object.
	stored       fsformat.Session // stored is the content of the last successful write.
	revision     revision
	beatWanted   bool
	beatSent     time.Duration // beatSent is when the last successful heartbeat was first sent.
	healthySince time.Duration // healthySince is when the last slow heartbeat ended.
	ending       bool          // ending tells the heartbeat to remove the session object.

	cache
	journal
	uploads
	stall
	originals
	checkpoints
	allocator
	defragmenter
	janitor
	freezing
	nameLease
	tally
	recalls map[fsformat.SessionID]*recallQueue
	tails   map[fsformat.SessionID]*tail
	unlocks uint64 // unlocks counts the changes of locks, to wake the calls that wait for a lock.
}

func newSession() *session {
	return &session{
		beatSent:     longAgo,
		cache:        cache{pages: map[fsformat.PageID]*page{}},
		journal:      journal{batch: &batch{slot: 1}},
		uploads:      uploads{unstored: map[fsformat.BlockID]*block{}, filling: map[stripeID]*block{}},
		defragmenter: defragmenter{fragmented: map[stripeRef]bool{}, defragErrors: map[stripeRef]Errno{}},
		recalls:      map[fsformat.SessionID]*recallQueue{},
		tails:        map[fsformat.SessionID]*tail{},
	}
}

// startSession opens a new session and starts its tasks. If previous is not 0, it first recovers that session.
func (m *Machine) startSession(t *task, previous fsformat.SessionID) {
	if previous != 0 {
		// A block that is still on its way would arrive after the sweep and leak.
		t.until(func() bool { return len(m.abandonedWrites) == 0 })
		m.recoverOwn(t, previous)
	}
	m.openSession(t)
	m.joinSessions()
	m.spawn(m.watchTree)
	// The session object exists before this read. A freeze that the read misses therefore waits for this session.
	freeze := m.readFreeze(t)
	m.spawn(func(t *task) { m.watchFreeze(t, freeze) })
	m.spawn(m.flushJournal)
	m.spawn(m.runCheckpoints)
	m.spawn(m.watchRecalls)
	m.spawn(m.acknowledgeFreezes)
	m.spawn(m.defragment)
	m.spawn(m.watchTrash)
	m.spawn(m.watchSessions)
	m.markReady()
	m.emit(Event{Kind: SessionStarted, Session: m.id})
	t.until(func() bool { return m.closing })
	m.endSession(t)
}

// openSession takes an ID, stores the session object and starts the heartbeat.
func (m *Machine) openSession(t *task) {
	m.id = m.takeSessionID(t)
	m.record = fsformat.Session{
		Beat: fsformat.FirstBeat, First: 1, Started: m.wall, PID: m.cfg.PID, Host: m.cfg.Host, Path: m.cfg.Path,
	}
	m.writeSession(t)
	m.spawn(m.heartbeat)
}

// markReady lets calls run.
func (m *Machine) markReady() { m.ready = true }

// closeSession makes the heartbeat task remove the session object and stop the mount.
func (m *Machine) closeSession() { m.ending = true }

func (m *Machine) takeSessionID(t *task) fsformat.SessionID {
	for {
		obj := t.get(fsformat.CounterKey)
		counter, err := fsformat.DecodeCounter(obj.data)
		if err != nil || counter.Last == fsformat.MaxSession {
			m.reportDamage(fsformat.CounterKey)
			t.failMount(EIO)
		}
		next := fsformat.Counter{Last: counter.Last + 1, Nonce: m.cfg.Nonce}
		if _, ok := t.swap(fsformat.CounterKey, obj.revision, next.Encode()); ok {
			return next.Last
		}
	}
}

// heartbeat is the only task that writes the session object after its creation.
func (m *Machine) heartbeat(t *task) {
	for {
		t.wait(func() bool { return m.beatWanted || m.ending }, m.beatSent+m.cfg.heartbeatInterval())
		if m.ending {
			// If another mount has marked the session dead, the object stays. Nothing is left to replay.
			t.removeIf(m.id.Key(), m.revision)
			t.remove(m.id.RecallKey())
			t.failMount(EBADF)
		}
		m.writeSession(t)
	}
}

func (m *Machine) writeSession(t *task) {
	m.record.Beat++
	m.record.Format2 = m.hasCatalog()
	m.beatWanted = false
	record, sent := m.record, m.now
	if m.isStalled() {
		record.Frozen = fsformat.CannotFreeze
	}
	rev, ok := t.swap(m.id.Key(), m.revision, record.Encode())
	if !ok {
		t.abandon(EIO)
	}
	if m.now-m.beatSent > 2*m.cfg.heartbeatInterval() {
		m.healthySince = m.now
	}
	m.stored, m.revision, m.beatSent = record, rev, sent
}

// requestBeat asks for a heartbeat at once.
func (m *Machine) requestBeat() {
	m.beatWanted = true
	m.wake()
}

// awaitNewBeat waits for the success of a heartbeat that has not been sent yet.
func (m *Machine) awaitNewBeat(t *task) {
	beat := m.record.Beat
	m.requestBeat()
	t.until(func() bool { return m.stored.Beat > beat })
}

// recordTrim announces the journal's new first slot, and the NextBlock of the slot before it.
func (m *Machine) recordTrim(first, nextBlock uint64) {
	m.record.First, m.record.NextBlock = first, nextBlock
	m.requestBeat()
}

// recordFreeze acknowledges a freeze.
func (m *Machine) recordFreeze(f fsformat.Freeze) {
	m.record.Frozen = f.ID()
	m.requestBeat()
}

// recordBalance sets the balance of the [tally] that the next heartbeat stores.
func (m *Machine) recordBalance(inodes int64) { m.record.Inodes = inodes }

// leaseEnd returns the time until which the last heartbeat lets the mount use its leases.
func (m *Machine) leaseEnd() time.Duration { return m.beatSent + m.cfg.leaseTime() }

// leasesValid reports whether no other mount can have decided yet that this session is dead.
func (m *Machine) leasesValid() bool { return m.now < m.leaseEnd() }

// endSession stores everything and removes the session object, which voids all leases and locks at once.
func (m *Machine) endSession(t *task) {
	m.wantStage(notFrozen)
	m.checkpointAll(t)
	t.until(func() bool { return m.trimming == 0 && !m.freezerRunning })
	m.depositBalance(t)
	m.closeSession()
}

// restart discards a lost session and starts the next one.
func (m *Machine) restart() {
	m.stopTasks()
	event := Event{Kind: SessionLost, Session: m.id, Err: m.loseSession()}
	m.emit(event)
	m.stats.SessionsLost++
	m.restarts++
	record, ending := m.record, m.ending
	m.session = newSession()
	m.resumeAfterLoss()
	m.spawn(func(t *task) {
		if !ending {
			m.confirmFileSystem(t, event.Session, record)
		}
		m.startSession(t, event.Session)
	})
}

// confirmFileSystem stops the mount if its file system was removed while the mount was paused or cut off.
// Only such a removal deletes the object of a lost session. The object must also describe this mount, because
// a new or restored file system may have given the same ID to another mount.
func (m *Machine) confirmFileSystem(t *task, id fsformat.SessionID, own fsformat.Session) {
	obj := t.get(id.Key())
	s, err := fsformat.DecodeSession(obj.data)
	if obj.missing() || err == nil && (s.Started != own.Started || s.PID != own.PID || s.Host != own.Host) {
		t.failRemoved()
	}
}

// Ready waits until the session is open.
func (c *Call) Ready() (err error) {
	defer c.finish(&err)
	c.enter()
	return nil
}

// Shutdown stores all changes and ends the session. Later calls fail with EBADF. Shutdown reports lost
// changes that no Sync has reported. If the store is full, Shutdown gives up after one TTL, unless that would
// lose a file whose close has succeeded.
func (c *Call) Shutdown() error {
	m := c.m
	if c.syncSlot == 0 {
		c.syncSlot = m.lastSlot() + 1
	}
	// The janitor must keep working while unstored data may need the space that emptying the trash frees.
	if !m.closing && m.fatal == 0 && len(m.unstored) > 0 && m.committed < c.syncSlot-1 && m.spaceIsLow() {
		m.flushUpTo(m.lastSlot())
	} else if !m.closing {
		m.beginClosing()
	}
	if m.cfg.ReadOnly {
		m.fail(EBADF)
	}
	switch {
	case m.fatal == 0 && c.refusal() != 0 && m.closedIn <= m.committed && m.now-c.start >= m.cfg.Super.TTL:
		return c.refusal()
	case m.fatal == 0 && m.denied:
		return EACCES
	case m.fatal == 0:
		return ErrWait
	case m.fatal != EBADF:
		return m.fatal
	}
	return m.loss.report(nil, c.losses).asError()
}
