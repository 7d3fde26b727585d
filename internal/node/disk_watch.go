package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/rollback"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// This file performs the I/O for the state machine of package disklife. It checks each backend's disk periodically, and
// performs the machine's actions. See docs/adr/0127-disks-that-fail-and-return.md.

// maxSteps limits the steps of one check, in case the layout or the disk keeps changing.
const maxSteps = 16

var errExamining error = &foci.Error{Kind: foci.Busy, Msg: "the node is still examining or emptying the disk", Fix: "repeat the command later"}

// checkInterval returns the time between two checks of a disk.
func (e *env) checkInterval() time.Duration { return max(e.hungAfter()/5, time.Millisecond) }

// diskWatcher drives the state machine of each disk, both periodically and when a refill command arrives. It performs
// the actions that may block.
type diskWatcher struct {
	*env
	backends    *backendSet
	statusPolls statusPollCache
}

// watchDisks checks the disks of the node's backends until ctx ends. A disk that blocks its check delays no other disk.
func (w *diskWatcher) watchDisks(ctx context.Context) {
	for w.cfg.Role == foci.RoleData && wait.For(ctx, w.checkInterval()) {
		l := w.layout.Load()
		if l == nil {
			continue
		}
		for _, lb := range append(l.BackendsOf(w.self), vacantOf(l, w.self)...) {
			s := w.backends.stateOf(lb.ID)
			select {
			case s.turn <- struct{}{}:
			default:
				continue
			}
			w.tasks.Go(func() {
				defer func() { <-s.turn }()
				w.checkDisk(ctx, lb.ID)
				if b := w.backends.find(lb.ID); b.Backend != nil && !lb.IsExtra() {
					w.sweepExtras(ctx, b)
				}
			})
		}
	}
}

// vacantOf returns a node's backends whose ranges have moved to other disks, and whose disks may return.
func vacantOf(l *layout.Snapshot, node foci.NodeID) (all []*layout.Backend) {
	for _, v := range l.Vacancies {
		if v.Node == node && l.IsVacant(v.ID) {
			all = append(all, &layout.Backend{ID: v.ID, Node: v.Node, Group: v.Group, Dir: v.Dir, DiskFields: v.DiskFields})
		}
	}
	return all
}

// checkDisk closes, reopens or creates a backend as the state of its disk requires. The caller holds the disk's turn
// lock.
func (w *diskWatcher) checkDisk(ctx context.Context, id foci.BackendID) {
	if b := w.backends.find(id); b.Backend != nil {
		w.checkServed(ctx, b)
		w.backends.followMain(b)
	}
	_ = w.advance(ctx, id, disklife.NoOrder) // The next check tries again.
}

// unlessDone calls f on another goroutine, and reports whether f has returned before ctx ended. After a false result, the
// caller must not touch the variables that f writes.
func unlessDone(ctx context.Context, f func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// checkServed tests the disk of an open backend.
func (w *diskWatcher) checkServed(ctx context.Context, b servedBackend) {
	var c diskhealth.Check
	var checkErr, hung error
	if !unlessDone(ctx, func() {
		hung = b.disk.Run(func() { c, checkErr = b.disk.Check(b.IsBroken() && !b.hasDamagedLog()) })
	}) {
		return
	}
	var test disklife.Test
	var err error
	if hung != nil { // The check may still write its results.
		test.IsHung, test.IsDetached = true, b.disk.IsDetached()
	} else {
		test.Check, err = c, checkErr
	}
	var cause disklife.Cause
	w.backends.stateOf(b.ID()).use(func(h *diskhealth.History, _ time.Duration) { cause = disklife.Check(test, h) })
	if cause != disklife.StaysOpen {
		w.backends.closeServed(b, cause, err)
	}
}

// closeServed stops serving a backend, and closes its files so that its disk can be unmounted.
func (bs *backendSet) closeServed(b servedBackend, cause disklife.Cause, err error) {
	bs.joining.Lock()
	defer bs.joining.Unlock()
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if bs.find(b.ID()).Backend != b.Backend || bs.running.Err() != nil {
		return
	}
	r := closedRefusal(b.life, b.dir, cause, err)
	r.since = bs.newest
	event.Of(bs.log, event.Disk).Error("the node closes a backend, and opens it again when its disk is back", "backend", b.ID().Short(), "err", r.why)
	bs.withdraw(b, r)
	bs.tasks.Go(b.disk.Close)
}

// withdraw replaces a served backend by a refusal, and closes the backend. The caller holds the joining lock and mu.
// Each of the backend's last writes therefore either ends before the node adopts another layout, or fails with errLate.
func (bs *backendSet) withdraw(b servedBackend, r refusedBackend) {
	bs.setRefusal(b.ID(), r)
	bs.remove(b.ID())
	bs.detector.Closed(b.ID())
	b.disk.Apply(func() {
		if err := b.close(); err != nil {
			bs.log.Warn("cannot cleanly close a backend", "backend", b.ID().Short(), "err", err)
		}
	})
}

// advance steps the state machine of a backend that is not open. It stops when the state machine waits, when an open
// begins, or when an action fails. The caller holds the disk's turn lock.
func (w *diskWatcher) advance(ctx context.Context, id foci.BackendID, order disklife.Order) error {
	for range maxSteps {
		o, err := w.backends.examine(ctx, id, order)
		if o == nil {
			return err
		}
		isDecided, err := w.backends.decide(o, &w.statusPolls)
		action := o.decision.Action
		if action == disklife.Open || action == disklife.Create { // The open has taken over the disk.
			return err
		}
		// Even if the command times out, no periodic check may start while files are still being deleted or moved.
		var failure error
		if !unlessDone(w.running, func() {
			defer o.disk.Release()
			failure = w.perform(o)
		}) {
			return errExamining
		}
		if err = cmp.Or(err, failure); err != nil || isDecided && action == disklife.Wait {
			return err
		}
	}
	return errExamining
}

// examine gathers the facts for a step. It returns nil if the backend needs no step.
func (bs *backendSet) examine(ctx context.Context, id foci.BackendID, order disklife.Order) (*opening, error) {
	if r := bs.refusal(id); r.dir == "" || r.opening != nil {
		return nil, nil
	}
	bs.mu.Lock()
	r := bs.refusal(id)
	o := bs.newOpening(id, r)
	bs.mu.Unlock()
	if r.dir == "" || r.opening != nil || o.layout.Backend(id) == nil && !o.layout.IsVacant(id) {
		return nil, nil
	}
	for bs.layout.Epoch() < o.layout.Epoch { // The node is still adopting the layout.
		if !wait.For(ctx, openPoll) {
			return nil, errExamining
		}
	}
	if err := bs.guard.divergence(); err != nil {
		return nil, err
	}
	o.facts.Order = order
	if !bs.awaitInspection(ctx, o) {
		return nil, errExamining
	}
	return o, nil
}

// awaitInspection inspects the disk, and reports whether the inspection has returned. It gives up on a hung disk that has been
// unmounted, so that the next check finds the disk's replacement.
func (bs *backendSet) awaitInspection(ctx context.Context, o *opening) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	inspected := make(chan struct{})
	go func() {
		o.inspect()
		select {
		case inspected <- struct{}{}:
		case <-ctx.Done():
			o.disk.Release()
		}
	}()
	for {
		select {
		case <-inspected:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(bs.hungAfter()):
		}
		bs.mu.Lock()
		if r := bs.refusal(o.id); r.life.Hung() {
			r.why = &foci.Error{Kind: foci.NotReady, Where: o.dir, Msg: "the disk is hung", Fix: "check the disk and the kernel log"}
			bs.setRefusal(o.id, r)
		}
		bs.mu.Unlock()
		if o.disk.IsDetached() {
			return false
		}
	}
}

// decide steps the state machine, publishes its state, and performs the actions that change the node's own state. It
// returns false if the facts are out of date.
func (bs *backendSet) decide(o *opening, statusPolls *statusPollCache) (isDecided bool, err error) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if err := cmp.Or(bs.running.Err(), bs.guard.divergence()); err != nil {
		return false, err
	}
	if bs.newest != o.layout || bs.id.Disks[o.id] != o.facts.Record || bs.refusal(o.id).life != o.life {
		return false, nil
	}
	o.facts.StatusPoll = statusPolls.load()
	o.step()
	switch d := &o.decision; d.Action {
	case disklife.Open, disklife.Create:
		return true, bs.startOpening(o)
	case disklife.Save:
		err = bs.updateDisks(func(disks map[foci.BackendID]disklife.Record) { disks[o.id] = d.Record })
	case disklife.MarkLost:
		before := bs.id.Anew
		bs.id.Anew = append(before, o.id)
		if err = bs.save(); err != nil {
			bs.id.Anew = before
		}
	}
	bs.publish(o)
	return true, err
}

// publish replaces a backend's refusal by the result of an inspection, and logs a new reason. The caller holds mu.
func (bs *backendSet) publish(o *opening) {
	old, r := bs.refusal(o.id), o.refusal
	if old.why == nil || old.opening != nil { // The backend has left the layout during an erasure.
		return
	}
	if old.why.Error() != r.why.Error() {
		event.Of(bs.log, event.Disk).Warn("a backend is not served", "backend", o.id.Short(), "disk", diskStates[r.life.State], "err", r.why)
	}
	bs.setRefusal(o.id, r)
}

// startOpening opens or creates a refused backend in the background. A refill command instead waits for the creation,
// because the command itself asks the layout to accept the directory. The caller holds mu.
func (bs *backendSet) startOpening(o *opening) error {
	isCreation := o.decision.Action == disklife.Create
	if isCreation && o.facts.Order == disklife.Refill {
		bs.open(o)
		if o.opened.Backend == nil {
			bs.publish(o)
			return o.refusal.why
		}
		bs.startServing(o, true)
		bs.clearRefusal(o.id)
		bs.recordDisks()
		return nil
	}
	if isCreation {
		event.Of(bs.log, event.Disk).Info("the layout has accepted the empty disk, which is now refilled", "backend", o.id.Short(), "dir", o.dir)
	}
	bs.setRefusal(o.id, o.pending())
	go bs.open(o)
	bs.followOpenings()
	return nil
}

// perform carries out the actions that wait for the disk or for other nodes. It may block forever.
func (w *diskWatcher) perform(o *opening) error {
	fs := o.disk.FS()
	switch o.decision.Action {
	case disklife.PollNodes:
		o.disk.Release() // An operator may want to unmount the disk meanwhile.
		w.statusPolls.refresh(w.env, o.layout)
	case disklife.Renew:
		return datadir.Renew(fs, o.dir, o.id, rollback.OriginOf(o.layout, o.id))
	case disklife.SetAside:
		return w.setAside(o)
	case disklife.Erase:
		err := w.backends.deleteExtras(fs, o.layout, o.id, o.dir, func(*disklife.Leftover) bool { return true })
		if errors.Is(err, errExtrasWait) {
			return errExamining
		}
		if err == nil {
			err = datadir.Discard(fs, o.dir, o.id)
		}
		if err != nil {
			o.fail(&foci.Error{
				Kind: foci.NotReady, Where: o.dir, Msg: "cannot erase the disk's old data", Err: err,
				Fix: "check the disk, its free space, the mount's options, and the directory's owner and permissions",
			}, 0)
			w.backends.mu.Lock()
			defer w.backends.mu.Unlock()
			w.backends.publish(o)
			return o.refusal.why
		}
	}
	return nil
}
