package fssim

import "github.com/foci-store/foci/internal/core/mount"

func (w *worker) sync() {
	var h *handle
	if len(w.handles) > 0 && w.Chance(0.7) {
		h = pick(w.sim, w.handles)
	}
	c := w.call("sync").on(h)
	c.do(func() error { return c.synced(c.Sync(h.open())) })
}

// synced checks the result of a call that promises durability, and returns it. Success means that each earlier change
// of the host is committed, unless an earlier failed call has already reported that the change was lost.
func (c *call) synced(err error) error {
	switch {
	case err == mount.ErrWait:
		return err
	case err == nil:
		c.counts.Syncs++
		c.checkUsable()
	case !(err == mount.EIO && c.host.losses > 0 || c.excused(err, nil)):
		c.fail("%v failed without a cause: %v", c, err)
	default:
		c.counts.LossesReported++
	}
	session, _ := c.host.machine.Position()
	for i, ch := range c.history.changes {
		switch {
		case ch.call == nil || ch.call.host != c.host || ch.call.onlyLocks || ch.committed || ch.reported:
		case err != nil:
			ch.reported = ch.lost || ch.session != session
		case i < c.changes:
			c.fail("%v succeeded, although slot %d of session %d is not committed; it holds %v", c, ch.slot, ch.session, ch.call)
		}
	}
	return err
}

// checkUsable is for a call that has changed or synced a file through a handle. It fails if the
// handle has lost a write or a lock, because the program would carry on without noticing.
func (c *call) checkUsable() {
	h := c.handle
	if h == nil || c.zombie() {
		return
	}
	if h.locker != 0 && h.locker != c.session {
		c.fail("%v succeeded on a handle that has lost the locks of session %d", c, h.locker)
	}
	for _, ch := range c.history.changes {
		if ch.lost && ch.call.handle == h && ch.call.journaled && ch.session != c.session {
			c.fail("%v succeeded on a handle that has lost %v", c, ch.call)
		}
	}
}

// maintain makes the calls that concern a whole mount.
func (w *worker) maintain() {
	switch {
	case w.host.ReadOnly:
	case w.Chance(0.7):
		c := w.call("ready")
		c.do(func() error { return c.succeeds(c.Ready()) })
	default:
		w.reclaim(w.reclaimsAll)
	}
}

func (w *worker) reclaim(all bool) {
	w.graceWaived = w.graceWaived || all
	c := w.call("reclaim, all: %v", all)
	c.do(func() error { return c.succeeds(c.Reclaim(all)) })
}

// succeeds fails the run if a call fails, and returns the call's result.
func (c *call) succeeds(err error) error {
	if err != nil && err != mount.ErrWait && !c.excused(err, nil) {
		c.fail("%v failed: %v", c, err)
	}
	return err
}

// shutdown unmounts the worker's host.
func (w *worker) shutdown() {
	c := w.call("shutdown")
	c.do(func() error { return c.synced(c.Shutdown()) })
	w.host.unmounted = true
}
