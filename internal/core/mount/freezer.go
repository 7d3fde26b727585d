package mount

import "github.com/foci-store/foci/internal/protocol/fsformat"

// freezer acknowledges freezes, and takes the freeze that this mount owns through its stages. [freezeView] describes
// the protocol.
type freezer struct {
	*env
	catalog     *catalogView
	journal     *journal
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
}

type freezeStage uint8

const (
	notFrozen freezeStage = iota
	frozen
	thawed
)

// acknowledgeFreezes is the task that acknowledges the freezes of all mounts, including this one.
func (f *freezer) acknowledgeFreezes(t *task) {
	pending := func() bool { return f.freeze.stopsChanges() && f.session.record.Frozen != f.freeze.current.ID() }
	for {
		t.until(pending)
		f.checkpoints.storeAll(t)
		t.until(func() bool { return f.janitor.deleting == 0 })
		if pending() && f.session.stored.First > f.journal.lastSlot() {
			f.session.recordFreeze(f.freeze.current)
		}
	}
}

// begin starts a freeze that this mount owns. The mount's previous freeze must have ended.
func (f *freezer) begin() {
	f.running, f.wanted, f.errno = true, frozen, 0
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

// run takes a freeze that this mount owns through its stages.
func (f *freezer) run(t *task) {
	f.count++
	freeze := fsformat.Freeze{Owner: f.session.id, Seq: f.count}
	canceled := func() bool { return f.wanted == notFrozen }
	var rev revision
	for polls, ok := 0, false; !ok && !canceled(); polls++ {
		if rev, ok = t.swap(fsformat.FreezeKey, revision{}, freeze.Encode()); !ok {
			t.sleep(f.cfg.backoff(polls)) // another mount has a freeze
		}
	}
	var snapshot fsformat.Snapshot
	if !canceled() {
		snapshot = f.awaitAcknowledgments(t, freeze, canceled)
	}
	if !canceled() {
		f.reached = frozen
	}
	if t.until(func() bool { return f.wanted != frozen || f.snapshotWanted }); f.wanted == frozen {
		f.taken, f.errno = f.recordSnapshot(t, snapshot)
	}
	t.until(func() bool { return f.wanted != frozen })
	if freeze.Thawed = f.wanted == thawed; freeze.Thawed {
		rev, _ = t.swap(fsformat.FreezeKey, rev, freeze.Encode())
		f.reached = thawed
		t.until(canceled)
	}
	t.removeIf(fsformat.FreezeKey, rev)
	f.reached, f.running = notFrozen, false
}

// awaitAcknowledgments waits until every session has acknowledged a freeze or has ended. It returns the part of a
// snapshot that says which blocks exist.
func (f *freezer) awaitAcknowledgments(t *task, freeze fsformat.Freeze, canceled func() bool) fsformat.Snapshot {
	s := fsformat.Snapshot{Owner: freeze.Owner, Seq: freeze.Seq, LastSession: fsformat.MaxSession}
	// A session that takes its ID after this read sees the freeze before its first change.
	if counter, err := fsformat.DecodeCounter(t.get(fsformat.CounterKey).data); err == nil {
		s.LastSession = counter.Last
	}
	inParallel(t, f.peers.list(t), func(t *task, p *peer) {
		f.recovery.watchPeer(t, p, func() bool { return p.record.Frozen == freeze.ID() || canceled() })
		if p.damaged {
			f.errno, f.wanted = EIO, notFrozen
		} else if !p.ended {
			s.NextBlocks = append(s.NextBlocks, fsformat.BlockID{Session: p.id, Seq: p.record.NextBlock})
		}
	})
	t.until(func() bool { return f.session.stored.Frozen == freeze.ID() || canceled() })
	s.NextBlocks = append(s.NextBlocks, fsformat.BlockID{Session: f.session.id, Seq: f.session.stored.NextBlock})
	return s
}

// Freeze waits until all mounts have stored their changes in the pages, and have stopped making changes and
// deleting garbage. Dead mounts are recovered. The freeze lasts until EndFreeze or the end of the session.
func (c *Call) Freeze() (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	if !c.freezing {
		if m.freezer.running {
			c.wait()
		}
		c.freezing = true
		m.freezer.begin()
	}
	if m.freezer.errno == 0 && m.freezer.reached != frozen {
		c.wait()
	}
	c.freezing = false
	return m.freezer.errno.asError()
}

// OwnsFreeze reports whether the current freeze belongs to this mount. Freeze then waits only for acknowledgments.
func (c *Call) OwnsFreeze() bool {
	return c.m.freeze.current.Owner != 0 && c.m.freeze.current.Owner == c.m.session.id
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
