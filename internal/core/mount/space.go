package mount

import "time"

// SpaceReport describes the store's free space, in bytes of content.
type SpaceReport struct {
	Free int64 // Free is how much the store can take right now.
	Full Errno // Full is the error for writes that do not fit. Zero keeps the previous error.

	// Coded reports that the store keeps each block as full copies first, and frees most of that space later.
	Coded bool
	// Pending is the space that a coded store is about to free by itself, in addition to Free.
	Pending int64

	// Quota is the size of the quota, if Full is EDQUOT. Excess is how much more than that the file system uses.
	Quota, Excess int64
}

// space is the mount's estimate of how much the store can still take. It lets a write fail before its
// data is accepted, because data that finds no space delays all later changes.
type space struct {
	*env
	stall *stall
	trash *trash

	available int64         // available includes the pending space, which the store is about to free.
	errno     Errno         // errno is the error for a call that needs more than is available.
	refusedAt time.Duration // refusedAt is when the mount last failed for lack of space.

	reported   int64         // reported is the free space in the last report, which arrived at reportedAt.
	reportedAt time.Duration // reportedAt equals the constant never until the first report arrives.
	// decline is how much space all writers together may use up within reportLife, at their recent rate.
	decline int64
	// doubtUntil is the deadline for a new report after the last report has become too old. It is 0 if no call has
	// found the last report too old.
	doubtUntil   time.Duration
	reportWanted bool
	// overdraft counts the bytes of the pages that were saved for snapshots since the disks became full.
	overdraft int64

	quotaDebt
	reclaiming
}

const (
	// metadataCost is the space that a call is assumed to need if it adds an inode, a name or an attribute.
	metadataCost = 256
	// shortageMemory is how long after a refusal the store still counts as nearly full.
	shortageMemory = time.Minute
	// LowSpace is the free space below which a close waits for the flush despite Config.WriteBack.
	LowSpace = 256 << 20
	// reportLife is how long the mount trusts a report of the free space.
	reportLife = 3 * time.Second
	// reportWait limits the wait for a new report, so that a node which does not respond cannot slow down every close.
	reportWait = time.Second
	// While space is low, a mount's unstored data is limited to 1/dirtyShare of the free space, but the limit is at
	// least minDirty. The data of several mounts then fits into the nodes' reserve.
	dirtyShare, minDirty = 32, 2 << 20
)

// update handles a report of the free space. unstored is the size of the accepted data and of the saved pages that
// still need space.
func (s *space) update(r SpaceReport, unstored int64) {
	wasShort := s.isShort()
	if s.isLow() {
		s.wake() // Calls may be waiting for this report.
	}
	s.noteReport(r.Free)
	s.notePending(r)
	s.quota, s.excess = r.Quota, r.Excess
	s.available = max(r.Free+s.pendingBytes-unstored, 0)
	if s.available > 0 {
		s.overdraft, s.savedOverQuota, s.refusalLogged = 0, nil, false
	}
	if r.Full != 0 {
		s.errno = r.Full
	}
	if !wasShort && s.isShort() {
		s.trash.wakeJanitor()
	}
}

func (s *space) noteReport(free int64) {
	// Reports can follow each other quickly, so an earlier decline fades instead of being replaced.
	elapsed := max(s.now-s.reportedAt, reportLife/30).Seconds() / reportLife.Seconds()
	s.decline = int64(min(max(float64(s.reported-free)/elapsed, float64(s.decline)*(1-elapsed), 0), 1<<60))
	s.reported, s.reportedAt, s.doubtUntil = free, s.now, 0
}

func (s *space) takeReportRequest() (wanted bool) {
	wanted, s.reportWanted = s.reportWanted, false
	return wanted
}

// certain returns the space that other writers are unlikely to take before the next report.
func (s *space) certain() int64 {
	if s.now < s.doubtUntil {
		return 0
	}
	return s.available - s.pendingBytes - s.decline
}

// isLow reports whether the store might have no space for data that the mount accepts now.
func (s *space) isLow() bool {
	return s.certain() < LowSpace || s.stall.active() || s.stall.stuck != 0
}

// refuseGrowth makes calls that need space fail until the next SetSpace.
func (s *space) refuseGrowth(errno Errno) {
	s.noteShortage()
	s.available, s.errno = 0, errno
}

func (s *space) noteShortage() {
	if !s.isShort() {
		s.trash.wakeJanitor()
	}
	s.refusedAt = s.now
}

// isShort reports whether the trash should be emptied without waiting for the grace period.
func (s *space) isShort() bool {
	return s.available < 2*s.cfg.MaxDirty || s.now < s.refusedAt+shortageMemory
}

// take takes n bytes from the available space. It returns the error for the caller if there is no room.
func (s *space) take(n int64) Errno {
	if s.stall.active() {
		return s.stall.errno
	}
	if s.doubtUntil == 0 && s.now-s.reportedAt > reportLife {
		s.doubtUntil, s.reportWanted = s.now+reportWait, true
	}
	if n > s.available {
		s.noteShortage()
		return s.errno
	}
	s.available -= n
	return 0
}

// reserve takes n bytes from the available space, or fails the call. It must be a call's last check.
func (c *Call) reserve(n int) {
	c.awaitRoom(int64(n))
	errno := c.m.space.take(int64(n))
	c.require(errno == 0, errno)
}

// putCommitted stores a block whose data is in committed slots. On a full store the block counts as metadata, because
// deletions free no space until the slots are trimmed.
func (s *space) putCommitted(t *task, put Request) {
	if r, _ := t.do(put); r.Status.spaceErrno() != 0 {
		s.refuseGrowth(r.Status.spaceErrno())
		put.Priority = Essential
		t.do(put)
	}
	s.stats.BlocksWritten++
}
