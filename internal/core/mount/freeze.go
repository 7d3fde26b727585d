package mount

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// freezing holds the mount's state for a freeze. A freeze gives a snapshot, a backup or a check a stable view of the
// pages.
//
// The owner creates the freeze object. Each mount then stops changing pages and deleting garbage, checkpoints,
// and writes the freeze's ID into its session object. The owner waits for that in every session. A mount
// removes the freeze object if the owner's session has ended.
type freezing struct {
	freeze fsformat.Freeze // freeze is the current freeze of any mount, or the zero value.

	// The remaining fields describe a freeze that this mount owns.
	freezeWanted, freezeReached freezeStage
	freezerRunning              bool
	freezeErr                   Errno
	freezes                     uint32
	snapshotWanted              bool
	taken                       fsformat.Snapshot // taken is the snapshot of this freeze, once the attempt to take it has ended.
}

type freezeStage uint8

const (
	notFrozen freezeStage = iota
	frozen
	thawed
)

func (m *Machine) changesFrozen() bool { return m.freeze.Owner != 0 && !m.freeze.Thawed }

// readFreeze updates the mount's view of the freeze object.
func (m *Machine) readFreeze(t *task) object {
	for {
		obj := t.get(fsformat.FreezeKey)
		freeze, err := fsformat.DecodeFreeze(obj.data)
		if err == nil || obj.missing() {
			// A snapshot may have been taken, and changes must not resume in the old generation.
			if (freeze != m.freeze && !mutant.On(mutant.ResumeWithoutCatalog)) || !m.ready {
				m.requireCatalog(t)
			}
			m.freeze = freeze
			return obj
		}
		m.reportDamage(fsformat.FreezeKey)
		t.remove(fsformat.FreezeKey)
	}
}

// watchFreeze follows the freeze object, starting with its state obj.
func (m *Machine) watchFreeze(t *task, obj object) {
	var seen foci.Version
	for {
		wait := m.cfg.Super.TTL
		if owner := m.freeze.Owner; owner != 0 && owner != m.id {
			p := m.peer(owner)
			if m.inspect(t, p); p.ended {
				t.removeIf(fsformat.FreezeKey, obj.revision)
			}
			wait = m.cfg.pollInterval()
		}
		known := newer(seen, obj.version)
		// During a freeze the wait is short, and on a slow link it always times out before the response arrives.
		// The object is therefore read again after every such wait.
		if seen = t.await(fsformat.FreezeKey, known, wait); seen != known || m.freeze.Owner != 0 {
			obj = m.readFreeze(t)
		}
	}
}

func (m *Machine) acknowledgeFreezes(t *task) {
	pending := func() bool { return m.changesFrozen() && m.record.Frozen != m.freeze.ID() }
	for {
		t.until(pending)
		m.checkpointAll(t)
		t.until(func() bool { return m.deleting == 0 })
		if pending() && m.stored.First > m.lastSlot() {
			m.recordFreeze(m.freeze)
		}
	}
}

// beginFreeze starts a freeze that this mount owns. The mount's previous freeze must have ended.
func (m *Machine) beginFreeze() {
	m.freezerRunning, m.freezeWanted, m.freezeErr = true, frozen, 0
	m.snapshotWanted, m.taken = false, fsformat.Snapshot{}
	m.spawn(m.runFreeze)
}

// wantStage asks the mount's own freeze to move to a stage. The stage notFrozen ends or cancels the freeze.
func (m *Machine) wantStage(stage freezeStage) {
	m.freezeWanted = stage
	m.wake()
}

// requestSnapshot asks for a snapshot during the mount's own freeze.
func (m *Machine) requestSnapshot() {
	if !m.snapshotWanted {
		m.snapshotWanted = true
		m.wake()
	}
}

// runFreeze takes a freeze that this mount owns through its stages.
func (m *Machine) runFreeze(t *task) {
	m.freezes++
	freeze := fsformat.Freeze{Owner: m.id, Seq: m.freezes}
	canceled := func() bool { return m.freezeWanted == notFrozen }
	var rev revision
	for polls, ok := 0, false; !ok && !canceled(); polls++ {
		if rev, ok = t.swap(fsformat.FreezeKey, revision{}, freeze.Encode()); !ok {
			t.sleep(m.backoff(polls)) // another mount has a freeze
		}
	}
	var snapshot fsformat.Snapshot
	if !canceled() {
		snapshot = m.awaitAcknowledgments(t, freeze, canceled)
	}
	if !canceled() {
		m.freezeReached = frozen
	}
	if t.until(func() bool { return m.freezeWanted != frozen || m.snapshotWanted }); m.freezeWanted == frozen {
		m.taken, m.freezeErr = m.recordSnapshot(t, snapshot)
	}
	t.until(func() bool { return m.freezeWanted != frozen })
	if freeze.Thawed = m.freezeWanted == thawed; freeze.Thawed {
		rev, _ = t.swap(fsformat.FreezeKey, rev, freeze.Encode())
		m.freezeReached = thawed
		t.until(canceled)
	}
	t.removeIf(fsformat.FreezeKey, rev)
	m.freezeReached, m.freezerRunning = notFrozen, false
}

// awaitAcknowledgments waits until every session has acknowledged a freeze or has ended. It returns the part of a
// snapshot that says which blocks exist.
func (m *Machine) awaitAcknowledgments(t *task, freeze fsformat.Freeze, canceled func() bool) fsformat.Snapshot {
	s := fsformat.Snapshot{Owner: freeze.Owner, Seq: freeze.Seq, LastSession: fsformat.MaxSession}
	// A session that takes its ID after this read sees the freeze before its first change.
	if counter, err := fsformat.DecodeCounter(t.get(fsformat.CounterKey).data); err == nil {
		s.LastSession = counter.Last
	}
	inParallel(t, m.otherSessions(t), func(t *task, p *peer) {
		m.watchPeer(t, p, func() bool { return p.record.Frozen == freeze.ID() || canceled() })
		if p.damaged {
			m.freezeErr, m.freezeWanted = EIO, notFrozen
		} else if !p.ended {
			s.NextBlocks = append(s.NextBlocks, fsformat.BlockID{Session: p.id, Seq: p.record.NextBlock})
		}
	})
	t.until(func() bool { return m.stored.Frozen == freeze.ID() || canceled() })
	s.NextBlocks = append(s.NextBlocks, fsformat.BlockID{Session: m.id, Seq: m.stored.NextBlock})
	return s
}

// Freeze waits until all mounts have stored their changes in the pages, and have stopped making changes and
// deleting garbage. Dead mounts are recovered. The freeze lasts until EndFreeze or the end of the session.
func (c *Call) Freeze() (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	if !c.freezing {
		if m.freezerRunning {
			c.wait()
		}
		c.freezing = true
		m.beginFreeze()
	}
	if m.freezeErr == 0 && m.freezeReached != frozen {
		c.wait()
	}
	c.freezing = false
	return m.freezeErr.asError()
}

// OwnsFreeze reports whether the current freeze belongs to this mount. Freeze then waits only for acknowledgments.
func (c *Call) OwnsFreeze() bool { return c.m.freeze.Owner != 0 && c.m.freeze.Owner == c.m.id }

// Thaw lets mounts make changes again, while deletion stays paused. It fails with ESTALE if the freeze has expired.
func (c *Call) Thaw() error { return c.advanceFreeze(thawed) }

// EndFreeze ends the freeze. It fails with ESTALE if the freeze has expired.
func (c *Call) EndFreeze() error { return c.advanceFreeze(notFrozen) }

func (c *Call) advanceFreeze(stage freezeStage) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	if !c.confirmed {
		if m.freezeReached == notFrozen || m.freezeWanted == notFrozen {
			return ESTALE
		}
		// Other mounts remove a freeze only after its session has ended. A new heartbeat therefore proves that the
		// freeze has lasted until this call.
		if m.beatSent < c.start {
			if !c.admitted {
				c.admitted = true
				m.requestBeat()
			}
			c.wait()
		}
		c.confirmed = true
		m.wantStage(stage)
	}
	if m.freezeReached != stage && m.freezeReached != notFrozen {
		c.wait()
	}
	return nil
}
