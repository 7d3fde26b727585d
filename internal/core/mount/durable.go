package mount

// Programs such as mv and rsync delete their source as soon as their last call on the copy has succeeded, and the
// kernel does not pass sync(2) on to a FUSE server. Unless Config.WriteBack is set, a call therefore waits for the
// journal, as on NFS:
//
//  1. A close waits for the changes of its file; see [Call.Flush].
//  2. Any other call that makes a change waits for that change; see [Durable]. A call need not wait if it creates a
//     file, writes to the file or changes its attributes before the file is closed. Copying a small file therefore
//     costs only one slot.
//  3. A removal does not wait. A crash can only bring the file back, and removals must work during a [stall].
//
// All calls that arrive while a slot is in flight share the next slot.

// Durable returns an operation that calls the change function, and then waits until the change is committed. The
// function is not called again once it has succeeded, so an interrupted operation can continue in a new call.
//
// An error does not imply that nothing has changed. As after a failed close, the mount keeps a change that has found
// no space, and stores it later.
func Durable(change func(*Call) error) func(*Call) error {
	d := &durableChange{change: change}
	return d.attempt
}

// durableChange holds the progress of an operation that [Durable] has returned.
type durableChange struct {
	change func(*Call) error
	// begun reports that the change function has been called. applied reports that it has succeeded, which may take
	// several steps.
	begun, applied bool
	mustWait       bool   // mustWait reports that a step has changed an inode, and that no later close will wait for that change.
	slot           uint64 // slot is the journal slot that holds the change.
	// restarts and losses are the values of session.restarts and lossReport.count at the time of the change.
	restarts, losses uint64
}

func (d *durableChange) attempt(c *Call) error {
	m := c.m
	if m.cfg.WriteBack {
		return d.change(c)
	}
	if !d.begun && m.stall.active() {
		return m.stall.errno // Fail early, because the wait would fail after the change was made.
	}
	if !d.applied {
		err := d.change(c)
		d.begun, d.mustWait = true, d.mustWait || c.beyondClose
		if err != nil {
			return err
		}
		d.applied, d.slot = true, m.journal.lastSlot()
		d.restarts, d.losses = m.session.restarts, m.files.loss.count
	}
	if !d.mustWait {
		return nil
	}
	return d.await(c)
}

func (d *durableChange) await(c *Call) (err error) {
	defer c.finish(&err)
	m := c.m
	c.require(m.files.loss.count == d.losses, m.files.loss.errno)
	// A session that ends without a loss has committed all its changes.
	if m.session.restarts == d.restarts && m.journal.committed < d.slot {
		c.enter()
		m.journal.flushUpTo(d.slot)
		c.waitForStore()
	}
	return nil
}

// noteChanged records that the file's next close has to store a change that was made through the handle.
func (h *Handle) noteChanged() { h.changed, h.file.closeDue = true, true }

// MarkClose determines the changes that the next [Call.Flush] of the handle waits for: all changes to the file so far,
// through any handle. A caller that runs the closes of a file one at a time calls MarkClose when each close arrives.
// Otherwise every close would wait for the writes that arrived during the previous close, and need its own slot.
func (c *Call) MarkClose(h *Handle) error {
	if h.file == nil {
		return EBADF
	}
	h.changed, h.closeSlot = true, h.file.changedIn+1
	h.file.closeDue = false
	return nil
}
