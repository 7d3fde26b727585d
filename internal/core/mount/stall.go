package mount

import "time"

// stall holds the state of a stalled session. Its journal waits for a block, and the store has no space for that block.
// The mount keeps its data and its session, fails the calls that need space, and sends the block again and again.
//
// A deletion frees space only once it is committed, so it must not wait behind that block. The [flusher] therefore
// postpones the waiting batch:
//
//  1. It drops the unstored blocks that are garbage in that batch or in the open batch.
//  2. It merges the batch into the open batch.
//  3. It fills the slot that the batch would have used with the deletions that do not depend on uncommitted changes;
//     see [overtaking].
//
// Checkpoints and the janitor then free the space as usual. These invariants hold:
//
//  1. Neither the checkpoint task nor the janitor waits for a stalled batch.
//  2. The lease of a page with stalled changes stays open, so that this mount can delete the page's files.
type stall struct {
	*env
	journal *journal

	errno          Errno         // errno is why the store refused the block, or 0 if there is no stall.
	since          time.Duration // since is when the stall began.
	blockRefusedAt time.Duration // blockRefusedAt is when the last refused block was sent.
	// stuck is set while the store refuses even metadata for lack of space. That can happen without a stall.
	stuck Errno
}

// maxStalledBytes limits the size of the stalled changes, which must fit into one slot. At the
// limit, even deletions fail.
const maxStalledBytes = 3 * maxBatchBytes

// active reports whether there is a stall.
func (s *stall) active() bool { return s.errno != 0 }

// noteRefusal begins or continues a stall, because the store has refused a block that was sent at the given time.
func (s *stall) noteRefusal(errno Errno, sent time.Duration) {
	if !s.active() {
		s.since = s.now
	}
	s.errno, s.blockRefusedAt = errno, max(s.blockRefusedAt, sent)
}

func (s *stall) end() { s.errno = 0 }

// setStuck records why the store refuses metadata. Zero means that the store has accepted the refused write.
func (s *stall) setStuck(errno Errno) { s.stuck = errno }

// holds reports whether a page's lease cannot be released until there is space.
func (s *stall) holds(p *page) bool { return s.active() && p.changedIn > s.journal.committed }

// commitUnlessStalled is like [journal.commit], but returns false instead of waiting for space.
func (s *stall) commitUnlessStalled(t *task, slot uint64) bool {
	s.journal.flushUpTo(slot)
	t.until(func() bool { return s.journal.committed >= slot || s.active() })
	return s.journal.committed >= slot
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
