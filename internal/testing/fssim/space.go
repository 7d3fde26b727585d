package fssim

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// makeRoom deletes files, as a user would when the mount has run out of space. Sometimes the host then crashes.
func (w *worker) makeRoom() {
	for range 6 {
		if l := pick(w.sim, w.host.known); l.Name != "" && !l.Ino.IsDir() && w.stormy {
			w.unlinkName(item{l.Dir, l.Name})
			w.sleep(w.UpTo(2 * w.config.FlushInterval))
		}
	}
	if w.stormy && w.Chance(0.3) {
		w.After(0, func() { w.host.whenAwake(func() { w.crash(w.host) }) })
		w.sleep(maxLatency)
	}
}

// checkClosed checks a successful close that had to wait. It fails if a write through the
// handle is not committed.
func (c *call) checkClosed() {
	for _, ch := range c.history.changes[:c.changes] {
		if ch.call != nil && ch.call.handle == c.handle && ch.call.journaled && !ch.committed {
			c.fail("%v succeeded before the commit of %v", c, ch.call)
		}
	}
}

// postpone moves the changes of a stalled slot to the next slot.
func (h *history) postpone(e mount.Event) {
	for _, c := range h.changes {
		if c.session == e.Session && c.slot == e.Slot {
			c.slot++
		}
	}
}

// overtake moves the first pending unlink of a name into an earlier slot.
func (h *history) overtake(e mount.Event) {
	for _, c := range h.changes {
		if c.session == e.Session && c.pending() && c.call.unlinks == (item{e.Link.Dir, e.Link.Name}) {
			c.slot, c.overtakes = e.Slot, true
			h.sim.counts.OvertakingUnlinks++
			h.noteStored(c)
			break
		}
	}
	for _, host := range h.sim.hosts {
		host.reordered = host.ReadOnly
	}
}

// noteStored records the state in which an unlink is stored, but the changes that it has overtaken are not.
func (h *history) noteStored(unlink *change) {
	first := slices.IndexFunc(h.changes, func(c *change) bool { return c.session == unlink.session && c.pending() })
	fs := h.changes[first].before.Clone()
	for _, c := range h.changes[first:] {
		if !c.lost && (c.session != unlink.session || c.overtakes) {
			if err := c.apply(fs); err != nil {
				h.sim.fail("%v depends on a stalled change: %v", c.call, err)
			}
		}
	}
	removed, _ := unlink.before.Lookup(fsmodel.Ino(unlink.call.unlinks.ino), unlink.call.unlinks.name)
	if n := h.current().Inode(removed); n != nil && n.Nlink > 0 && fs.Inode(removed).Nlink == 0 {
		h.sim.fail("%v removes the last stored name of a file that was not deleted", unlink.call)
	}
	s := &h.states[h.changes[first].state]
	s.stored = append(s.stored, fs)
}

// overtaken reports whether an unlink has overtaken a change that is still pending.
func (h *history) overtaken() bool {
	first := slices.IndexFunc(h.changes, (*change).pending)
	return first >= 0 && slices.ContainsFunc(h.changes[first:], func(c *change) bool { return c.overtakes })
}
