package mount

import "time"

// space is the mount's estimate of how much the store can still take. It lets a write fail before its
// data is accepted, because data that finds no space delays all later changes.
type space struct {
	available int64
	errno     Errno         // errno is the error for a call that needs more than is available.
	refusedAt time.Duration // refusedAt is when the mount last failed for lack of space.

	reported   int64         // reported is the free space in the last report, which arrived at reportedAt.
	reportedAt time.Duration // reportedAt has the value never until the first report arrives.
	// decline is how much space all writers together may use up within reportLife, at their recent rate.
	decline int64
	// doubtUntil is the deadline for a new report after the last report has become too old. It is 0 if no call has
	// found the last report too old.
	doubtUntil   time.Duration
	reportWanted bool
	// overdraft counts the bytes of the pages that were saved for snapshots since the disks became full.
	overdraft int64
}

const (
	// metadataCost is the space that a call is assumed to need if it adds an inode, a name or an attribute.
	metadataCost = 256
	// shortageMemory is how long after a refusal the store still counts as nearly full.
	shortageMemory = time.Minute
	// LowSpace is the free space below which a close waits for the flush.
	LowSpace = 256 << 20
	// reportLife is how long the mount trusts a report of the free space.
	reportLife = 3 * time.Second
	// reportWait limits the wait for a new report, so that a node which does not respond cannot slow down every close.
	reportWait = time.Second
	// While space is low, a mount's unstored data is limited to 1/dirtyShare of the free space, or to minDirty if
	// that is more. The data of several mounts then fits into the nodes' reserve.
	dirtyShare, minDirty = 32, 2 << 20
)

// SetSpace reports how many more bytes the store can take, and the error for writes beyond that.
func (m *Machine) SetSpace(available int64, full Errno) {
	m.updateSpace(available, m.dirtyLength, full)
	if m.carriesTooMuch() {
		m.wake()
	}
}

// updateSpace handles a report of the free space. unstored is the size of the accepted data that still needs space.
func (m *Machine) updateSpace(free, unstored int64, full Errno) {
	wasShort := m.shortOfSpace()
	if m.spaceIsLow() {
		m.wake() // Calls may be waiting for this report.
	}
	m.space.noteReport(free, m.now)
	m.space.available = max(free-unstored, 0)
	if m.space.available > 0 {
		m.space.overdraft = 0
	}
	if full != 0 {
		m.space.errno = full
	}
	if !wasShort && m.shortOfSpace() {
		m.wakeJanitor()
	}
}

func (s *space) noteReport(free int64, now time.Duration) {
	// Reports can follow each other quickly, so an earlier decline fades instead of being replaced.
	elapsed := max(now-s.reportedAt, reportLife/30).Seconds() / reportLife.Seconds()
	s.decline = int64(min(max(float64(s.reported-free)/elapsed, float64(s.decline)*(1-elapsed), 0), 1<<60))
	s.reported, s.reportedAt, s.doubtUntil = free, now, 0
}

// WantsSpace reports whether the caller should measure the free space at once and call SetSpace. It reports each
// request only once.
func (m *Machine) WantsSpace() (wanted bool) { return m.takeReportRequest() }

func (m *Machine) takeReportRequest() (wanted bool) {
	wanted, m.space.reportWanted = m.space.reportWanted, false
	return wanted
}

// certainSpace returns the space that other writers are unlikely to take before the next report.
func (m *Machine) certainSpace() int64 {
	if m.now < m.space.doubtUntil {
		return 0
	}
	return m.space.available - m.space.decline
}

// spaceIsLow reports whether the store might have no space for data that the mount accepts now.
func (m *Machine) spaceIsLow() bool {
	return m.certainSpace() < LowSpace || m.isStalled() || m.stuck != 0
}

// tooDirty reports whether writes must wait until more data is stored.
func (m *Machine) tooDirty() bool {
	return m.dirtyBytes >= m.cfg.MaxDirty || m.spaceIsLow() && m.dirtyLength >= max(m.certainSpace()/dirtyShare, minDirty)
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

// takeSpace takes n bytes from the available space. It returns the error for the caller if there is no room.
func (m *Machine) takeSpace(n int64) Errno {
	if m.isStalled() {
		return m.stalled
	}
	if m.space.doubtUntil == 0 && m.now-m.space.reportedAt > reportLife {
		m.space.doubtUntil, m.space.reportWanted = m.now+reportWait, true
	}
	if n > m.space.available {
		m.noteShortage()
		return m.space.errno
	}
	m.space.available -= n
	return 0
}

// reserve takes n bytes from the available space, or fails the call. It must be a call's last check.
func (c *Call) reserve(n int) {
	errno := c.m.takeSpace(int64(n))
	c.require(errno == 0, errno)
}
