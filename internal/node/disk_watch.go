package node

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/protocol/report"
)

// A running node checks each backend's disk periodically. It closes a backend whose disk is gone or dead, keeps looking at
// the path, and opens the backend again when the disk returns. These rules apply:
//
//  1. All I/O goes to the file system that the backend was opened on, and never into its empty mount point.
//  2. The node never disowns a disk. It offers a random disk generation for a blank disk, and creates the backend only
//     when the layout names that generation. Each generation is used once, and is forgotten at a restart.
//  3. The node deletes a backend's data only while the layout lists the backend as vacant. Such data is never opened
//     again, even on a disk that returns later.
//
// See docs/adr/0127-disks-that-fail-and-return.md.

// checkInterval returns the time between two checks of a disk.
func (e *env) checkInterval() time.Duration { return max(e.hungAfter()/5, time.Millisecond) }

// watchDisks checks the disks of the node's backends until ctx ends. A disk that blocks its check delays no other disk.
func (bs *backendSet) watchDisks(ctx context.Context) {
	for bs.cfg.Role == foci.RoleData && wait.For(ctx, bs.checkInterval()) {
		l := bs.layout.Load()
		if l == nil {
			continue
		}
		for _, lb := range append(l.BackendsOf(bs.self), bs.vacantOf(l)...) {
			s := bs.stateOf(lb.ID)
			select {
			case s.turn <- struct{}{}:
			default:
				continue
			}
			bs.tasks.Go(func() {
				defer func() { <-s.turn }()
				bs.checkDisk(ctx, lb.ID)
			})
		}
	}
}

// vacantOf returns the node's backends whose ranges have moved to other disks, and whose disks may return.
func (bs *backendSet) vacantOf(l *layout.Snapshot) (all []*layout.Backend) {
	for _, v := range l.Vacancies {
		if v.Node == bs.self && l.IsVacant(v.ID) {
			all = append(all, &layout.Backend{ID: v.ID, Node: v.Node, Group: v.Group, Dir: v.Dir})
		}
	}
	return all
}

// checkDisk closes, reopens or creates a backend as the state of its disk requires. The caller has the disk's turn.
func (bs *backendSet) checkDisk(ctx context.Context, id foci.BackendID) {
	if b := bs.find(id); b.Backend != nil {
		bs.checkServed(ctx, b)
	}
	bs.checkRefused(ctx, id)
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

// checkServed closes a backend whose disk is gone or has failed.
func (bs *backendSet) checkServed(ctx context.Context, b servedBackend) {
	var c diskhealth.Check
	var cause, hung error
	if !unlessDone(ctx, func() {
		hung = b.disk.Run(func() { c, cause = b.disk.Check(b.IsBroken() && !b.hasDamagedLog()) })
	}) {
		return
	}
	if hung != nil {
		if b.disk.IsDetached() {
			bs.closeFailed(b, report.DiskMissing, "the hung disk was unmounted", nil)
		}
		return
	}
	var mustClose bool
	bs.stateOf(b.ID()).use(func(h *diskhealth.History, _ time.Duration) { mustClose = h.Checked(c) })
	switch {
	case !mustClose:
	case c.IsGone:
		bs.closeFailed(b, report.DiskMissing, "the backend's files are gone from their path", cause)
	case c.WriteFails:
		bs.closeFailed(b, report.DiskFailed, "the disk has failed", cause)
	default:
		bs.closeFailed(b, report.DiskFailed, "the disk has recovered from an error that stopped all writes", nil)
	}
}

// closeFailed stops serving a backend, and closes its files so that its disk can be unmounted.
func (bs *backendSet) closeFailed(b servedBackend, state, what string, cause error) {
	bs.joining.Lock()
	defer bs.joining.Unlock()
	bs.mu.Lock()
	defer bs.mu.Unlock()
	id := b.ID()
	if bs.find(id).Backend != b.Backend || bs.running.Err() != nil {
		return
	}
	why := &foci.Error{Kind: foci.NotReady, Where: b.dir, Msg: what, Err: cause, Fix: "wait until the node has examined the disk"}
	log := event.Of(bs.log, event.Disk)
	log.Error("the node closes a backend, and opens it again when its disk is back", "backend", id.Short(), "err", why)
	bs.setRefusal(id, refusedBackend{why: why, dir: b.dir, state: state, since: bs.newest})
	bs.remove(id)
	// The backend's last writes either end before the node adopts another layout, or count as late.
	b.disk.Apply(func() {
		if err := b.close(); err != nil {
			log.Warn("cannot cleanly close a backend", "backend", id.Short(), "err", err)
		}
	})
	bs.tasks.Go(b.disk.Close)
}

// checkRefused looks at the path of a backend that is not open, and acts on what it finds.
func (bs *backendSet) checkRefused(ctx context.Context, id foci.BackendID) {
	r, site, ok := bs.prepareLook(id)
	if !ok {
		return
	}
	s := bs.stateOf(id)
	var v *diskwatch.View
	var f diskhealth.Finding
	if !unlessDone(ctx, func() {
		disk := bs.newDisk(r.dir, nil)
		defer disk.Release()
		v, f = bs.look(disk, r.dir, site)
		if f != diskhealth.Unneeded || s.failing() == "" { // A failing disk is not taken back, so its data may stay.
			f = bs.discardIfUnneeded(disk, r.dir, v, f)
		}
		// A dead disk may still serve its directory from the cache, and then seems intact or merely damaged.
		if f == diskhealth.Usable && v.Content == diskhealth.OwnData || f == diskhealth.Unusable && v.Content == diskhealth.Garbled {
			if err := disk.TestWrite(); err != nil {
				f, v.Err = diskhealth.Unwritable, err
			}
		}
	}) {
		return
	}
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if r = bs.refusal(id); r.why == nil || r.opening != nil || bs.running.Err() != nil {
		return
	}
	isDue := true
	s.use(func(h *diskhealth.History, now time.Duration) {
		switch {
		case f == diskhealth.Usable && time.Now().Before(r.retryAt):
			isDue = false
		case f == diskhealth.Usable, f.IsProven() && r.isCreationFailure: // Each new offer causes a layout change.
			isDue = h.TryOpen(now, bs.checkInterval())
		case !f.IsProven():
			h.Absent()
		}
	})
	switch {
	case !isDue:
	case f != diskhealth.Usable:
		bs.updateRefusal(id, r, refusalOf(id, r.dir, v, f))
	case bs.newest.Backend(id) != nil:
		bs.openAgain(id, r, foci.Birth{})
	}
}

// prepareLook returns the refusal and the site of a backend whose path needs a look. It returns false for any other
// backend. If the layout has accepted the backend's empty directory, prepareLook starts the creation instead.
func (bs *backendSet) prepareLook(id foci.BackendID) (r refusedBackend, site diskwatch.Site, ok bool) {
	if r := bs.refusal(id); r.dir == "" || r.opening != nil {
		return r, site, false
	}
	bs.mu.Lock()
	defer bs.mu.Unlock()
	r, l := bs.refusal(id), bs.newest
	lb := l.Backend(id)
	switch {
	case r.dir == "" || r.opening != nil || lb == nil && !l.IsVacant(id):
		return r, site, false
	case bs.running.Err() != nil || l.Epoch != bs.layout.Epoch() || bs.guard.divergence() != nil:
		return r, site, false
	case lb == nil:
		if bs.updateDisk(id, func(d *identity.Disk) { markVacant(d, l.Epoch) }) != nil {
			return r, site, false
		}
	case r.birth.IsZero() || lb.Birth != r.birth:
	case len(lb.Points) > 0 && l.MoveTo(id) == nil: // An empty directory would count in quorums, so the node needs a new claim.
		r.birth = foci.Birth{}
		bs.setRefusal(id, r)
	default:
		err := bs.updateDisk(id, func(d *identity.Disk) {
			d.Offered = r.birth
			if len(lb.Points) == 0 { // The node may have skipped the layouts in which the backend was vacant.
				d.ObsoleteBefore = l.Epoch
			}
		})
		if err == nil {
			event.Of(bs.log, event.Disk).Info("the layout has accepted the empty disk, which is now refilled", "backend", id.Short(), "dir", r.dir)
			bs.openAgain(id, r, r.birth)
		}
		return r, site, false
	}
	return r, bs.siteOf(id, r.dir, l, false), true
}

// updateRefusal replaces a refusal by a newer one. The offered disk generation does not change while the node finds the
// same empty directory. The caller holds mu.
func (bs *backendSet) updateRefusal(id foci.BackendID, old, r refusedBackend) {
	r.since = old.since
	if !old.birth.IsZero() && old.finding == r.finding && old.mountID == r.mountID {
		r.birth = old.birth
	}
	if old.why.Error() != r.why.Error() {
		event.Of(bs.log, event.Disk).Warn("a backend is not served", "backend", id.Short(), "disk", r.state, "err", r.why)
	}
	bs.setRefusal(id, r)
}

// openAgain starts to open a refused backend, or to create it if birth is not zero. The caller holds mu.
func (bs *backendSet) openAgain(id foci.BackendID, r refusedBackend, birth foci.Birth) {
	o := bs.newOpening(id, r.dir, bs.newest, false)
	o.former, o.birth = r, birth
	bs.setRefusal(id, o.pending())
	go bs.run(o)
	bs.followOpenings()
}
