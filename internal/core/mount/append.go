package mount

import (
	"errors"
	"slices"
)

// ErrNotAtEnd reports that the offset of a WriteIfAtEnd is not the file's size.
var ErrNotAtEnd = errors.New("the offset is not the end of the file")

// WriteIfAtEnd is like Write, but changes nothing and returns ErrNotAtEnd unless off is the file's size.
func (c *Call) WriteIfAtEnd(h *Handle, off int64, data []byte) (end int64, err error) {
	return c.write(h, off, data, true)
}

// Append writes one part of an append, and returns the offset after it. If the argument named "more" is true, the mount
// keeps the file's lease for the next Append on the handle, so that no other mount writes between the parts. The mount
// waits at most one TTL for that call.
func (c *Call) Append(h *Handle, data []byte, more bool) (end int64, err error) {
	m := c.m
	if hold := h.hold; hold != nil && hold.restarts == m.session.restarts && c.restarts == m.session.restarts {
		if p := hold.pinned[0]; !slices.Contains(c.pinned, p) {
			c.pin(slices.Concat(c.pinned, hold.pinned))
		}
	}
	if end, err = c.Write(h, AtEnd, data); err == ErrWait {
		return 0, err
	}
	h.endHold()
	if more && err == nil {
		hold := m.Begin()
		hold.pin([]*page{m.cache.page(m.cache.pageOf(h.ino))})
		h.hold = hold
		m.spawn(func(t *task) {
			t.wait(func() bool { return h.hold != hold || h.file == nil }, hold.start+m.cfg.Super.TTL)
			if h.hold == hold {
				h.endHold()
			}
		})
	}
	return end, err
}

// endHold stops holding the file's lease for an incomplete append, so that other mounts can take the lease.
func (h *Handle) endHold() {
	if h.hold != nil {
		h.hold.End()
		h.hold = nil
	}
}
