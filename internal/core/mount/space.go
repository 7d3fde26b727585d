package mount

import "time"

// space is the mount's estimate of how much the store can still take. It lets a write fail before its
// data is accepted, because afterwards the data can only be dropped together with all later changes.
type space struct {
	available int64
	errno     Errno         // errno is the error for a call that needs more than is available.
	refusedAt time.Duration // refusedAt is when the mount last failed for lack of space.
}

const (
	// metadataCost is the space that a call is assumed to need if it adds an inode, a name or an attribute.
	metadataCost = 256
	// shortageMemory is how long after a refusal the store still counts as nearly full.
	shortageMemory = time.Minute
)

// SetSpace reports how many more bytes the store can take, and the error for writes beyond that.
func (m *Machine) SetSpace(available int64, full Errno) {
	wasShort := m.shortOfSpace()
	m.space.available = max(available-m.dirtyLength, 0)
	if full != 0 {
		m.space.errno = full
	}
	if !wasShort && m.shortOfSpace() {
		m.wakeJanitor()
	}
}

// refuseGrowth makes calls that need space fail until the next SetSpace.
func (m *Machine) refuseGrowth(errno Errno) {
	m.noteShortage()
	m.space.available, m.space.errno = 0, errno
}

func (m *Machine) noteShortage() {
	if !m.shortOfSpace() {
		m.wakeJanitor()
	}
	m.space.refusedAt = m.now
}

// shortOfSpace reports whether the trash should be emptied without waiting for the grace period.
func (m *Machine) shortOfSpace() bool {
	return m.space.available < 2*m.cfg.MaxDirty || m.now < m.space.refusedAt+shortageMemory
}

// reserve takes n bytes from the available space, or fails the call. It must be a call's last check.
func (c *Call) reserve(n int) {
	s := &c.m.space
	if int64(n) > s.available {
		c.m.noteShortage()
		c.fail(s.errno)
	}
	s.available -= int64(n)
}
