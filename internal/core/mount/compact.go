package mount

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// compactor frees the space of holes. A block never changes, so it keeps its size when a hole or a truncation cuts a
// part out of it. The compactor copies the rest of such a block into a new one, and the old block becomes garbage.
//
//  1. A call that cuts blocks queues their stripe. The stripe waits briefly, because holes often come in series.
//  2. The compactor asks the store for the sizes of those blocks. The extents alone do not reveal unused bytes at the
//     end of a block.
//  3. The [defragmenter] rewrites the sparse blocks. That is an ordinary change of extents, so snapshots, recoveries
//     and other mounts need no special handling for it.
//
// The queue is not stored. [Call.Compact] frees the space that a crashed mount had yet to free.
type compactor struct {
	*env
	catalog *catalogView
	stall   *stall
	space   *space
	uploads *uploader
	defrag  *defragmenter

	queue   []*cutStripe
	queued  map[stripeRef]*cutStripe
	working bool // working reports that a stripe has left the queue, and is not finished yet.
	hurried bool // hurried reports that an unmount is waiting for the queue.
}

// cutStripe is a stripe in the queue of the [compactor].
type cutStripe struct {
	stripeRef
	sizes map[fsformat.BlockID]int // sizes holds the size of each block that was cut, or 0 if the size is unknown.
	due   time.Duration
}

// compactionDelay is how long a stripe waits in the queue, in multiples of Config.FlushInterval.
const compactionDelay = 10

// IsSparse reports whether a block with the given number of live bytes is worth a rewrite. A rewrite then copies at
// most three bytes for each byte that it frees. It frees at least 4 KiB in the default geometry.
func IsSparse(g *fsformat.Geometry, live, size int) bool {
	return 4*live <= 3*size && size-live >= int(g.StripeSize)/1024
}

// noteCut queues a stripe because a block of the stripe has lost a part of its extents.
func (cm *compactor) noteCut(ref stripeRef, id fsformat.BlockID) {
	s := cm.queued[ref]
	if s == nil {
		s = &cutStripe{stripeRef: ref, sizes: map[fsformat.BlockID]int{}, due: cm.now + compactionDelay*cm.cfg.FlushInterval}
		cm.queue, cm.queued[ref] = append(cm.queue, s), s
		cm.wake()
	}
	s.sizes[id] = 0
	if b := cm.uploads.unstored[id]; b != nil {
		s.sizes[id] = len(b.data)
	}
}

// run compacts the queued stripes, one at a time.
func (cm *compactor) run(t *task) {
	for {
		t.until(func() bool { return len(cm.queue) > 0 })
		s := cm.queue[0]
		t.wait(func() bool { return cm.hurried }, s.due)
		t.until(cm.hasRoom)
		cm.queue, cm.working = cm.queue[1:], true
		delete(cm.queued, s.stripeRef)
		cm.measure(t, s)
		cm.compact(t, s.stripeRef, s.sizes)
		cm.working = false
	}
}

// hasRoom reports whether the disks can take a new block. A full quota is no obstacle; see [rewritePlan.frees].
func (cm *compactor) hasRoom() bool {
	return !cm.stall.active() && (cm.space.errno == EDQUOT || cm.space.available >= int64(cm.cfg.Super.StripeSize))
}

// hurry ends the delay of the queued stripes, and reports whether any can be compacted.
func (cm *compactor) hurry() bool {
	if !cm.hurried {
		cm.hurried = true
		cm.wake()
	}
	return (cm.working || len(cm.queue) > 0) && cm.hasRoom()
}

// measure asks the store for the unknown sizes of a stripe's blocks. A rewrite skips the blocks that are not uploaded
// yet, so measure also waits for their uploads.
func (cm *compactor) measure(t *task, s *cutStripe) {
	inParallel(t, slices.SortedFunc(maps.Keys(s.sizes), compareBlocks), func(t *task, id fsformat.BlockID) {
		if s.sizes[id] == 0 {
			r, _ := t.do(Request{Kind: Stat, Key: id.Key()})
			s.sizes[id] = r.Size
		} else if b := cm.uploads.unstored[id]; b != nil {
			t.until(func() bool { return b.done || b.carried })
		}
	})
}

// compact rewrites the sparse blocks of a stripe. sizes holds lower bounds for the sizes of some blocks.
func (cm *compactor) compact(t *task, ref stripeRef, sizes map[fsformat.BlockID]int) {
	t.until(func() bool { return !cm.uploads.tooDirty() || cm.stall.active() })
	// The error is harmless, because a failure leaves the stripe unchanged. The file may simply have been deleted.
	_ = cm.defrag.rewrite(t, ref, func(extents []fsformat.Extent) rewritePlan { return cm.plan(extents, sizes) })
}

// plan selects the sparse blocks of a stripe.
//
// While a snapshot keeps the old block, the copy takes additional space. Waiting for the snapshot's removal would not
// help, because each later snapshot would keep the block too. The plan therefore includes such a block only if the
// copy is small and space is plentiful.
func (cm *compactor) plan(extents []fsformat.Extent, sizes map[fsformat.BlockID]int) rewritePlan {
	plan, selected := rewritePlan{frees: true}, map[fsformat.BlockID]bool{}
	for id, u := range usageOf(extents) {
		size := max(u.size, sizes[id])
		if !IsSparse(&cm.cfg.Super.Geometry, u.live, size) {
			continue
		}
		if !slices.ContainsFunc(cm.catalog.current.Snapshots, func(s fsformat.Snapshot) bool { return s.Follows(id) }) {
			selected[id] = true
		} else if 4*u.live <= size && !cm.space.isShort() {
			selected[id], plan.frees = true, false
		}
	}
	plan.old = slices.DeleteFunc(slices.Clone(extents), func(e fsformat.Extent) bool { return !selected[e.Block] })
	return plan
}

// SparseBlock is a stored block for which [IsSparse] holds.
type SparseBlock struct {
	Ino    Ino
	Stripe uint32
	Block  fsformat.BlockID
	Size   int
}

// Compact rewrites sparse blocks, as a mount does after a hole was punched. It skips the blocks that have been
// replaced since, that cannot be read, or whose copies do not fit.
func (c *Call) Compact(blocks []SparseBlock) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	cm := &c.m.compactor
	c.runJob(func(t *task) {
		var stripes []stripeRef
		sizes := map[stripeRef]map[fsformat.BlockID]int{}
		for _, b := range blocks {
			ref := stripeRef{b.Ino, b.Stripe}
			if sizes[ref] == nil {
				stripes, sizes[ref] = append(stripes, ref), map[fsformat.BlockID]int{}
			}
			sizes[ref][b.Block] = b.Size
		}
		for _, ref := range stripes {
			cm.compact(t, ref, sizes[ref])
		}
	})
	return nil
}
