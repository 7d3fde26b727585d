package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// freezer acknowledges freezes, and takes the freeze that this mount owns through its stages. [freezeView] describes
// the protocol.
type freezer struct {
	*env
	catalog     *catalogView
	journal     *journal
	stall       *stall
	session     *session
	peers       *peerTable
	recovery    *recoverer
	freeze      *freezeView
	checkpoints *checkpointer
	janitor     *janitor

	// These fields describe the freeze that this mount owns.
	wanted, reached freezeStage
	running         bool   // running reports that the task of a freeze has not ended.
	errno           Errno  // errno is the reason why the freeze or its snapshot has failed.
	count           uint32 // count is the number of freezes that the session has begun.
	snapshotWanted  bool
	taken           fsformat.Snapshot // taken is the snapshot of this freeze, once the attempt to take it has ended.

	// These fields serve the attempts of that freeze; see freeze_attempts.go.
	options      FreezeOptions
	attempts     uint32   // attempts is the number of attempts that the session has begun.
	revision     revision // revision is the revision of the freeze object while the object belongs to this mount.
	pausing      bool     // pausing reports that the object has paused all mounts since pausingSince.
	pausingSince time.Duration
	awaited      *peer // awaited is a session that the freeze is waiting for, or nil.
}

type freezeStage uint8

const (
	notFrozen freezeStage = iota
	frozen
	thawed
)

// acknowledgeFreezes is the task that acknowledges the freezes of all mounts, including this one.
func (f *freezer) acknowledgeFreezes(t *task) {
	pending := func() bool {
		return f.freeze.stopsChanges() && f.session.record.Frozen != f.freeze.current.AnnouncedID()
	}
	for {
		t.until(pending)
		f.checkpoints.storeAll(t)
		t.until(func() bool { return f.janitor.deleting == 0 })
		if pending() && f.session.stored.First > f.journal.lastSlot() {
			f.session.recordFreeze(f.freeze.current.AnnouncedID())
		}
	}
}

// acknowledgeNotices is the task that finds out, for each notice, whether this mount is slow. A slow mount stops its
// changes, and acknowledgeFreezes then acknowledges the announced freeze.
func (f *freezer) acknowledgeNotices(t *task) {
	var notice fsformat.Freeze
	replaced := func() bool { return f.freeze.current != notice }
	for {
		t.until(func() bool { return replaced() && f.freeze.current.IsNotice() })
		notice = f.freeze.current
		trial := f.spawn(func(t *task) {
			f.checkpoints.storeAll(t)
			f.session.awaitNewBeat(t)
		})
		t.wait(func() bool { return trial.done || replaced() }, f.now+firstPause)
		switch {
		case replaced():
		case trial.done:
			f.session.recordFreeze(notice.ID())
		default:
			f.freeze.stopInAdvance()
		}
	}
}

// begin starts a freeze that this mount owns. The mount's previous freeze must have ended.
func (f *freezer) begin(o FreezeOptions) {
	f.count++
	f.running, f.wanted, f.errno, f.options = true, frozen, 0, o.withDefaults(&f.cfg)
	f.snapshotWanted, f.taken = false, fsformat.Snapshot{}
	f.spawn(f.run)
}

// wantStage asks the mount's own freeze to move to a stage. The stage notFrozen ends or cancels the freeze.
func (f *freezer) wantStage(stage freezeStage) {
	f.wanted = stage
	f.wake()
}

// requestSnapshot asks for a snapshot during the mount's own freeze.
func (f *freezer) requestSnapshot() {
	if !f.snapshotWanted {
		f.snapshotWanted = true
		f.wake()
	}
}

// run takes a freeze that this mount owns through its stages. After a failure, run continues until the call has seen
// the error, so that the next freeze cannot overwrite the error.
func (f *freezer) run(t *task) {
	snapshot, errno := f.pauseMounts(t)
	f.errno = errno
	if errno == 0 && !f.canceled() {
		f.reached = frozen
	}
	t.until(func() bool { return f.wanted != frozen || f.snapshotWanted })
	if f.wanted == frozen {
		f.taken, f.errno = f.recordSnapshot(t, snapshot)
	}
	t.until(func() bool { return f.wanted != frozen })
	if f.wanted == thawed {
		f.replace(t, fsformat.Freeze{Owner: snapshot.Owner, Seq: snapshot.Seq, Thawed: true})
		f.reached = thawed
		t.until(f.canceled)
	}
	f.withdraw(t)
	f.reached, f.running = notFrozen, false
}

// Freeze waits until all mounts have stored their changes in the pages, and have stopped making changes and
// deleting garbage. Dead mounts are recovered. The freeze lasts until EndFreeze or the end of the session.
//
// Freeze fails with ENOSPC if a mount has no space for its changes, with EAGAIN if a mount is too slow, and with EIO if
// a session is damaged. [Call.SetFreezeOptions] sets the limits.
func (c *Call) Freeze() (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	if !c.freezing {
		if m.freezer.running {
			c.wait()
		}
		c.freezing = true
		m.freezer.begin(c.freezeOptions)
	}
	if m.freezer.errno != 0 {
		m.freezer.wantStage(notFrozen)
	} else if m.freezer.reached != frozen {
		c.wait()
	}
	c.freezing = false
	return m.freezer.errno.asError()
}

// Thaw lets mounts make changes again, while deletion stays paused. It fails with ESTALE if the freeze has expired.
func (c *Call) Thaw() error { return c.advanceFreeze(thawed) }

// EndFreeze ends the freeze. It fails with ESTALE if the freeze has expired.
func (c *Call) EndFreeze() error { return c.advanceFreeze(notFrozen) }

func (c *Call) advanceFreeze(stage freezeStage) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	if !c.confirmed {
		if m.freezer.reached == notFrozen || m.freezer.wanted == notFrozen {
			return ESTALE
		}
		// Other mounts remove a freeze only after its session has ended. A new heartbeat therefore proves that the
		// freeze has lasted until this call.
		if m.session.beatSent < c.start {
			if !c.admitted {
				c.admitted = true
				m.session.requestBeat()
			}
			c.wait()
		}
		c.confirmed = true
		m.freezer.wantStage(stage)
	}
	if m.freezer.reached != stage && m.freezer.reached != notFrozen {
		c.wait()
	}
	return nil
}
