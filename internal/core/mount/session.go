package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// session holds the identity of the mount's current session, and keeps the session object alive.
type session struct {
	*env
	catalog *catalogView
	stall   *stall

	id       fsformat.SessionID
	ready    bool   // ready reports that calls may run.
	restarts uint64 // restarts counts the sessions that the mount lost before this session.

	record       fsformat.Session // record is the content for the next write of the session object.
	stored       fsformat.Session // stored is the content of the last successful write.
	revision     revision
	beatWanted   bool
	beatSent     time.Duration // beatSent is when the last successful heartbeat was first sent.
	healthySince time.Duration // healthySince is when the last slow heartbeat ended.
	ending       bool          // ending tells the heartbeat to remove the session object.
}

// open takes an ID, stores the session object and starts the heartbeat.
func (s *session) open(t *task) {
	s.id = s.takeID(t)
	s.record = fsformat.Session{
		First: 1, Started: s.wall, PID: s.cfg.PID, Host: s.cfg.Host, Path: s.cfg.Path,
	}
	s.write(t)
	s.spawn(s.heartbeat)
}

// markReady lets calls run.
func (s *session) markReady() { s.ready = true }

// close makes the heartbeat task remove the session object and stop the mount.
func (s *session) close() { s.ending = true }

func (s *session) takeID(t *task) fsformat.SessionID {
	for {
		obj := t.get(fsformat.CounterKey)
		next, ok := nextCounter(&obj, s.cfg.Nonce)
		if !ok {
			s.reportDamage(fsformat.CounterKey)
			t.failMount(EIO)
		}
		if _, ok := t.swap(fsformat.CounterKey, obj.revision, next.Encode()); ok {
			return next.Last
		}
	}
}

// nextCounter returns the counter that hands out the next ID. It returns false if the stored counter is unusable.
func nextCounter(stored *object, nonce uint64) (fsformat.Counter, bool) {
	counter, err := fsformat.DecodeCounter(stored.data)
	return fsformat.Counter{Last: counter.Last + 1, Nonce: nonce}, err == nil && counter.Last != fsformat.MaxSession
}

// heartbeat is the only task that writes the session object after its creation.
func (s *session) heartbeat(t *task) {
	for {
		t.wait(func() bool { return s.beatWanted || s.ending }, s.beatSent+s.cfg.heartbeatInterval())
		if s.ending {
			// If another mount has marked the session dead, the object stays. Nothing is left to replay.
			t.removeIf(s.id.Key(), s.revision)
			t.remove(s.id.RecallKey())
			t.failMount(EBADF)
		}
		s.write(t)
	}
}

func (s *session) write(t *task) {
	s.record.Beat++
	s.record.Format2 = s.catalog.exists()
	s.beatWanted = false
	record, sent := s.record, s.now
	if s.stall.active() {
		record.Frozen = fsformat.CannotFreeze
	}
	rev, ok := t.swap(s.id.Key(), s.revision, record.Encode())
	if !ok {
		t.abandon(EIO)
	}
	if s.now-s.beatSent > 2*s.cfg.heartbeatInterval() {
		s.healthySince = s.now
	}
	s.stored, s.revision, s.beatSent = record, rev, sent
}

// requestBeat asks for a heartbeat at once.
func (s *session) requestBeat() {
	s.beatWanted = true
	s.wake()
}

// awaitNewBeat waits for the success of a heartbeat that has not been sent yet.
func (s *session) awaitNewBeat(t *task) {
	beat := s.record.Beat
	s.requestBeat()
	t.until(func() bool { return s.stored.Beat > beat })
}

// recordTrim announces the journal's new first slot, and the NextBlock of the slot before it.
func (s *session) recordTrim(first, nextBlock uint64) {
	s.record.First, s.record.NextBlock = first, nextBlock
	s.requestBeat()
}

// recordFreeze acknowledges the freeze or the notice that has the given ID.
func (s *session) recordFreeze(id uint64) {
	s.record.Frozen = id
	s.requestBeat()
}

// recordBalance sets the balance of the [tally] that the next heartbeat stores.
func (s *session) recordBalance(inodes int64) { s.record.Inodes = inodes }

// leaseEnd returns the time until which the last heartbeat lets the mount use its leases.
func (s *session) leaseEnd() time.Duration { return s.beatSent + s.cfg.leaseTime() }

// leasesValid reports whether it is still too early for any other mount to have declared this session dead.
func (s *session) leasesValid() bool { return s.now < s.leaseEnd() }

// countChange records that this session has changed the inode's content at the inode's Ctime.
func (s *session) countChange(n *fsformat.Inode) {
	n.Mtime = n.Ctime
	if n.Writer != s.id {
		n.Writer = s.id
		n.Epoch++
	}
	n.Changes++
}
