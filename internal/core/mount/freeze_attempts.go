package mount

import (
	"cmp"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// A freeze needs every session, but one dead or slow mount must not block the others. The owner therefore makes up to
// three short attempts, and does all long waiting between them. An attempt has these steps:
//
//  1. Wait for heartbeats, without a freeze object. The first attempt waits only for the heartbeats that are overdue.
//  2. Except in the first attempt, store a "notice": a freeze object that only announces the freeze. Each mount then
//     tries a checkpoint while its changes continue. A mount that finishes within firstPause acknowledges the notice.
//     Any other mount is slow: it stops its changes, finishes the checkpoint, and acknowledges the announced freeze in
//     advance.
//  3. Store the freeze, and wait for the acknowledgments. If the attempt's time runs out, remove the freeze.
//
// These invariants make an advance acknowledgment as reliable as an acknowledgment of the freeze itself:
//
//  1. The slow mount makes no change as long as the freeze object is the notice or the announced freeze.
//  2. An announced freeze is stored only in place of its own notice, by compare-and-set. Each attempt has a new freeze
//     ID.

const (
	// firstPause limits the first attempt. It is enough unless a mount is dead, stalled or slow.
	firstPause = time.Second
	// DefaultMaxPause is the default of [FreezeOptions.MaxPause].
	DefaultMaxPause = 10 * time.Second
	// DefaultFreezePatience is the default of [FreezeOptions.Patience].
	DefaultFreezePatience = 2 * time.Minute
	// acknowledgmentPoll is the longest time between two reads of a session whose acknowledgment is missing.
	acknowledgmentPoll = firstPause / 10
)

// FreezeOptions are the settings of [Call.Freeze].
type FreezeOptions struct {
	// MaxPause limits each attempt. Only the last attempt may take more than two seconds.
	MaxPause time.Duration
	// Patience limits the wait for a mount that is slow or has no space, during which the other mounts keep working.
	Patience time.Duration
	// NoSpaceWait makes the freeze fail after its first attempt if a mount has no space for its changes.
	NoSpaceWait bool
	// Patient applies [Config.Patient] to the freeze.
	Patient bool
	// Paused, if not nil, grows by the time during which all mounts are paused.
	Paused *time.Duration
}

// SetFreezeOptions sets the options of the call's next freeze.
func (c *Call) SetFreezeOptions(o FreezeOptions) { c.freezeOptions = o }

// AwaitedMount returns a session that the mount's own freeze is waiting for, if there is one.
func (c *Call) AwaitedMount() (s fsformat.Session, ok bool) {
	if p := c.m.freezer.awaited; p != nil {
		return p.record, true
	}
	return s, false
}

// pollResult is the result of waiting for acknowledgments.
type pollResult uint8

const (
	acknowledged   pollResult = iota
	pollTimedOut              // the limit has passed, or the freeze was canceled
	pollBlocked               // a mount is silent or has no space, or the freeze object was removed
	sessionDamaged            // a session or its journal cannot be read
)

func (f *freezer) canceled() bool { return f.wanted == notFrozen }

// pauseMounts makes the attempts of a freeze. After a success, it returns a partial snapshot that records only which
// blocks exist. After a failure, the freeze object is gone.
func (f *freezer) pauseMounts(t *task) (fsformat.Snapshot, Errno) {
	for i, limit := range []time.Duration{firstPause, 2 * firstPause, f.options.MaxPause} {
		retry := i > 0
		if errno := f.awaitLiveMounts(t, retry); errno != 0 {
			return fsformat.Snapshot{}, errno
		}
		f.attempts++
		freeze := fsformat.Freeze{Owner: f.session.id, Seq: f.attempts}
		result := acknowledged
		if retry {
			result = f.announce(t, freeze)
		}
		tooSlow := result == pollTimedOut
		var snapshot fsformat.Snapshot
		if result == acknowledged {
			snapshot, result = f.attempt(t, freeze, min(limit, f.options.MaxPause))
		}
		if result == acknowledged {
			return snapshot, 0
		}
		f.withdraw(t)
		if result == sessionDamaged {
			return fsformat.Snapshot{}, EIO
		}
		if tooSlow || f.canceled() {
			break
		}
	}
	return fsformat.Snapshot{}, EAGAIN
}

// awaitLiveMounts performs step 1, and repeats it while a mount has no space for its changes.
func (f *freezer) awaitLiveMounts(t *task, retry bool) Errno {
	deadline := f.now + f.options.Patience
	for all := retry; ; all = true {
		errno := f.awaitHeartbeats(t, all)
		switch {
		case f.canceled():
			return EAGAIN
		case errno == ENOSPC && f.options.NoSpaceWait && !retry:
			return 0 // Make the first attempt anyway, because the stall may have ended since that heartbeat.
		case errno != ENOSPC || f.options.NoSpaceWait || f.now >= deadline:
			return errno
		}
		t.wait(f.canceled, f.now+f.cfg.pollInterval())
	}
}

// awaitHeartbeats waits until the other sessions have sent a heartbeat or have been recovered. Unless the argument
// named "all" is true, it waits only for overdue heartbeats. It fails with ENOSPC if a mount is stalled, and with EIO
// if a session is damaged.
func (f *freezer) awaitHeartbeats(t *task, all bool) Errno {
	var over, damaged, stalled bool
	job := f.spawn(func(t *task) {
		inParallel(t, f.peers.list(t), func(t *task, p *peer) {
			f.recovery.inspectAs(t, p, f.options.Patient)
			if beat := p.record.Beat; !p.damaged && (all || f.peers.isOverdue(p)) {
				f.watchPeer(t, p, f.cfg.pollInterval(), func() bool { return over || p.record.Beat != beat })
			}
			damaged = damaged || p.damaged
			stalled = stalled || !p.ended && p.record.Frozen == fsformat.CannotFreeze
		})
	})
	t.until(func() bool { return job.done || damaged || f.canceled() })
	over, f.awaited = true, nil
	switch {
	case damaged:
		return EIO
	case stalled || f.stall.active():
		return ENOSPC
	}
	return 0
}

// announce performs step 2.
func (f *freezer) announce(t *task, freeze fsformat.Freeze) pollResult {
	notice := freeze.Notice()
	if !f.create(t, notice) {
		return pollTimedOut
	}
	_, result := f.poll(t, f.options.Patience, func(s *fsformat.Session) bool {
		return s.Frozen == notice.ID() || s.Frozen == freeze.ID()
	})
	return result
}

// attempt performs step 3.
func (f *freezer) attempt(t *task, freeze fsformat.Freeze, limit time.Duration) (fsformat.Snapshot, pollResult) {
	store := f.create
	if f.revision.exists() {
		store = f.replace
	}
	if !store(t, freeze) {
		return fsformat.Snapshot{}, pollBlocked
	}
	snapshot, result := f.poll(t, limit, func(s *fsformat.Session) bool { return s.Frozen == freeze.ID() })
	snapshot.Owner, snapshot.Seq = freeze.Owner, freeze.Seq
	return snapshot, result
}

// poll waits until every session has ended or satisfies hasAcknowledged. It returns a partial snapshot that records
// only which blocks exist. The reads run in other tasks, so that neither a slow read nor a recovery can extend the
// limit.
func (f *freezer) poll(t *task, limit time.Duration, hasAcknowledged func(*fsformat.Session) bool) (fsformat.Snapshot, pollResult) {
	began, over, result := f.now, false, acknowledged
	s := fsformat.Snapshot{LastSession: fsformat.MaxSession}
	settled := func(record *fsformat.Session, silent bool) bool {
		blocked := silent || record.Frozen == fsformat.CannotFreeze
		return over || hasAcknowledged(record) || blocked && f.now-began >= firstPause
	}
	note := func(id fsformat.SessionID, record *fsformat.Session) {
		if !hasAcknowledged(record) {
			result = max(result, pollBlocked)
		}
		s.NextBlocks = append(s.NextBlocks, fsformat.BlockID{Session: id, Seq: record.NextBlock})
	}
	job := f.spawn(func(t *task) {
		// A session that takes its ID after this read sees the freeze before its first change.
		if counter, err := fsformat.DecodeCounter(t.get(fsformat.CounterKey).data); err == nil {
			s.LastSession = counter.Last
		}
		inParallel(t, f.peers.list(t), func(t *task, p *peer) {
			f.recovery.inspectAs(t, p, f.options.Patient)
			f.watchPeer(t, p, acknowledgmentPoll, func() bool { return settled(&p.record, f.peers.isSilent(p)) })
			if p.damaged {
				result = sessionDamaged
			} else if !p.ended {
				note(p.id, &p.record)
			}
		})
		t.until(func() bool { return settled(&f.session.stored, false) })
		note(f.session.id, &f.session.stored)
	})
	t.wait(func() bool { return job.done || result != acknowledged || f.canceled() }, began+limit)
	over, f.awaited = true, nil
	if result == acknowledged && !job.done {
		return fsformat.Snapshot{}, pollTimedOut
	}
	return s, result
}

// watchPeer inspects a session again and again, until the session has ended or is damaged, or until the done function
// returns true.
func (f *freezer) watchPeer(t *task, p *peer, longestPause time.Duration, done func() bool) {
	for polls := 0; !p.ended && !p.damaged && !done(); polls++ {
		f.awaited = p
		t.sleep(min(f.cfg.backoff(polls), longestPause))
		f.recovery.inspectAs(t, p, f.options.Patient)
	}
}

// create stores the freeze object as soon as no other mount has one. It returns false if the freeze is canceled first.
func (f *freezer) create(t *task, freeze fsformat.Freeze) bool {
	for polls := 0; !f.canceled(); polls++ {
		if f.replace(t, freeze) {
			return true
		}
		t.wait(f.canceled, f.now+f.cfg.backoff(polls))
	}
	return false
}

// replace writes the freeze object, provided that the object has not changed since this mount's last write.
func (f *freezer) replace(t *task, freeze fsformat.Freeze) (ok bool) {
	f.revision, ok = t.swap(fsformat.FreezeKey, f.revision, freeze.Encode())
	f.notePause(ok && !freeze.Thawed)
	return ok
}

// withdraw removes the freeze object if it belongs to this mount.
func (f *freezer) withdraw(t *task) {
	t.removeIf(fsformat.FreezeKey, f.revision)
	f.revision = revision{}
	f.notePause(false)
}

// notePause records whether the mount's own freeze object pauses all mounts from now on.
func (f *freezer) notePause(pausing bool) {
	if f.pausing && f.options.Paused != nil {
		*f.options.Paused += f.now - f.pausingSince
	}
	f.pausing, f.pausingSince = pausing, f.now
}

func (o FreezeOptions) withDefaults(cfg *Config) FreezeOptions {
	o.MaxPause = cmp.Or(o.MaxPause, DefaultMaxPause)
	o.Patience = cmp.Or(o.Patience, DefaultFreezePatience)
	o.Patient = o.Patient || cfg.Patient
	return o
}
