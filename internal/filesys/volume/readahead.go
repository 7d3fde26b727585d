package volume

import "github.com/foci-store/foci/internal/core/mount"

const (
	// maxWindow is the furthest that a stream reads ahead.
	maxWindow = 16 << 20
	// windowGrowth is the ratio of the window to the bytes that a stream has read.
	windowGrowth = 8
	// maxReorder is how far a read may be from the end of the previous one and still count as
	// sequential. The kernel sends the reads of its own read-ahead concurrently.
	maxReorder = 4 << 20
)

// stream detects sequential reads and decides how far to read ahead. The window grows with the
// bytes read, so a program that reads only a header fetches little more than that.
type stream struct {
	next    int64 // next is the end of the furthest read.
	length  int64 // length is the number of bytes that the stream has read.
	ahead   int64 // ahead is the end of the range that was read ahead.
	dropped int64 // dropped is the end of the range that was dropped from the cache.
}

// advance records a read, and returns the range to read ahead, which may be empty. The limit argument caps the window,
// in bytes. A large window ends at a stripe boundary, so that whole blocks are fetched.
func (s *stream) advance(off, n, stripe, limit int64) (from, to int64) {
	slack := min(s.length, maxReorder)
	if off < s.next-slack || off > s.next+slack+n {
		*s = stream{next: off + n, length: n, dropped: off}
		return 0, 0
	}
	s.next, s.length = max(s.next, off+n), s.length+n
	from = max(s.ahead, s.next)
	window := min(s.length*windowGrowth, limit)
	to = s.next + window
	switch {
	case window >= stripe:
		to -= to % stripe
	case from-s.next > window/2: // Waiting gives fewer and larger fetches.
		return 0, 0
	}
	if to <= from {
		return 0, 0
	}
	s.ahead = to
	return from, to
}

// drop returns the range that the stream has left behind, once the stream has read more bytes than the keep argument.
func (s *stream) drop(stripe, keep int64) (from, to int64) {
	to = s.next - maxReorder
	to -= to % stripe
	if s.length <= keep {
		s.dropped = max(s.dropped, to)
	}
	if to <= s.dropped {
		return 0, 0
	}
	from, s.dropped = s.dropped, to
	return from, to
}

// planAhead adds the work for later reads to the plan of a read.
//
// A stream that is longer than a quarter of the cache drops the blocks behind it. It then does not
// displace the blocks of other files, and it reuses a few buffers instead of allocating new ones.
func (r *Reader) planAhead(c *mount.Call, plan *readPlan, off int64) {
	stripe, share := int64(r.v.super.StripeSize), r.v.blocks.limit/4
	if from, to := r.stream.advance(off, int64(plan.n), stripe, min(maxWindow, share)); from < to {
		// Locate skips the stripes whose extents are still being loaded, so a later read asks again for
		// the range after the last piece.
		plan.ahead, r.stream.ahead = c.Locate(r.handle, from, to-from), from
		if n := len(plan.ahead); n > 0 {
			r.stream.ahead = plan.ahead[n-1].FileOff + int64(plan.ahead[n-1].Len)
		}
	}
	if from, to := r.stream.drop(stripe, share); from < to {
		plan.behind = c.Locate(r.handle, from, to-from)
	}
}

// readAhead starts the fetches for later reads, and drops the blocks that the stream has passed.
func (r *Reader) readAhead(plan *readPlan) {
	v := r.v
	for _, piece := range plan.behind {
		v.blocks.remove(piece.Block)
	}
	for _, piece := range plan.ahead {
		for start, end := piece.BlockOff, piece.BlockOff+piece.Len; start < end; {
			s, isNew := v.blocks.reserve(piece.Block, start, end)
			if s == nil { // A later read continues from here.
				v.update(func(*mount.Machine) { r.stream.ahead = min(r.stream.ahead, piece.FileOff) })
				return
			}
			if isNew {
				v.fetch(s, piece.Referrer, end)
			}
			start = s.end
		}
	}
}
