package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// reclaiming tracks the space that an erasure-coded store is about to free. Such a store keeps each block as full
// copies, turns the copies into shards, and frees their space by compaction. A fast writer therefore fills the disks
// long before the file system is full. The mount handles that with these rules:
//
//  1. Calls may count on the space that is about to be freed (the "pending" space), but that space is never certain.
//     While little space is free right now, the mount therefore holds little unstored data, and a close waits for the
//     flush.
//  2. If the store refuses a write while the mount expects space to become free, the mount repeats the write with the
//     same priority. Calls wait, and the nodes keep their reserve for shards and for compaction.
//  3. If no block is stored for roomPatience, the mount ignores the pending space until a block is stored again.
type reclaiming struct {
	coded        bool
	pendingBytes int64
	// activeUntil is the time until which a report may be too low, because it omits space that is just being freed.
	activeUntil time.Duration
	storedAt    time.Duration // storedAt is when the store last accepted a block of normal priority.
	distrusted  bool          // distrusted reports that rule 3 applies.
}

const (
	roomPatience = time.Minute
	// maxRoomPoll is the longest time between two attempts of a refused write.
	maxRoomPoll = time.Second
	// roomForCopies is the free space that is enough for the full copies of a block with any code.
	roomForCopies = 16 * fsformat.MaxBlockSize
)

func (s *space) notePending(r SpaceReport) {
	s.coded, s.pendingBytes = r.Coded && !s.distrusted, 0
	if s.coded && r.Pending > 0 {
		s.pendingBytes, s.activeUntil = r.Pending, s.now+reportLife
	}
}

func (s *space) noteBlockStored() {
	if s.distrusted {
		s.distrusted = false
		s.requestReport()
	}
	s.storedAt = s.now
}

// isReclaiming reports whether the store is freeing space, or has just been doing so.
func (s *space) isReclaiming() bool { return s.coded && (s.pendingBytes > 0 || s.now < s.activeUntil) }

// expectsRoom reports whether a write that the disks have refused since the given time should wait for space. The last
// report may be older than the copies that have filled the disks, so its free space counts too.
func (s *space) expectsRoom(refusedSince time.Duration) bool {
	if !s.isReclaiming() && !(s.coded && s.reported >= roomForCopies) {
		return false
	}
	if s.now-max(refusedSince, s.storedAt) >= roomPatience {
		s.distrusted, s.coded, s.pendingBytes = true, false, 0
	}
	return !s.distrusted
}

// awaitRoom ends the attempt and waits if the call needs n bytes that are not free yet, but may be free in a later space
// report. While the nodes are freeing space, a single report can be too low. The call waits for at most reportLife.
func (c *Call) awaitRoom(n int64) {
	m, s := c.m, &c.m.space
	if n <= s.available || s.errno != ENOSPC || !s.isReclaiming() || m.stall.active() {
		return
	}
	if c.roomDeadline == 0 {
		c.roomDeadline = m.now + reportLife
	}
	if m.now < c.roomDeadline {
		s.requestReport()
		m.wakeCallsAt(c.roomDeadline)
		c.waitOn(WaitSpace, 0)
	}
}

func (s *space) requestReport() { s.reportWanted = true }
