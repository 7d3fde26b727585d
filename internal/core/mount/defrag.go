package mount

import (
	"errors"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// defragmenter merges the blocks of a stripe. Without it, small writes would make reads slow, and partly overwritten
// blocks would waste space.
type defragmenter struct {
	*env
	cache   *pageCache
	journal *journal
	calls   callSource

	queue      []stripeRef
	fragmented map[stripeRef]bool  // fragmented holds the stripes that are queued or being rewritten.
	failures   map[stripeRef]Errno // failures holds the reason why the last rewrite of a stripe failed.
}

// The limits on the extents of a stripe, as multiples of Geometry.MaxExtents.
const (
	// softExtentFactor sets the limit above which the mount rewrites the whole stripe. In the default geometry, aligned
	// writes of 4 KiB cannot exceed this limit.
	softExtentFactor = 4
	// hardExtentFactor sets the limit above which writes wait for the rewrite.
	hardExtentFactor = 8
)

// rewritePlan says which data of a stripe moves to a new block.
type rewritePlan struct {
	old []fsformat.Extent // old holds all extents of the blocks to replace.
	// whole makes the new block also cover the gaps between the old extents, so that the extents merge into one extent.
	whole bool
	// frees reports that the rewrite frees more space than it takes. Such a rewrite may briefly exceed the quota,
	// because punching holes could otherwise never free space in a full file system.
	frees bool
}

// blockUsage holds the bytes of a block that extents refer to, and a lower bound of the block's size.
type blockUsage struct{ live, size int }

func usageOf(extents []fsformat.Extent) map[fsformat.BlockID]blockUsage {
	blocks := map[fsformat.BlockID]blockUsage{}
	for _, e := range extents {
		u := blocks[e.Block]
		blocks[e.Block] = blockUsage{u.live + e.Len, max(u.size, e.BlockOff+e.Len)}
	}
	return blocks
}

// planner makes the plan for a stripe with the given extents.
type planner func([]fsformat.Extent) rewritePlan

// planRewrite picks the cheapest remedy for a stripe that exceeds a limit. The plan is empty for any other stripe.
//
//  1. Too many extents make pages large. The remedy is to rewrite the whole stripe.
//  2. Overwritten bytes waste space. The remedy is to replace the blocks that are mostly overwritten.
//  3. Too many blocks make reads slow. The remedy is to merge the smaller half of the blocks. The merged block is
//     much larger than its sources, so a byte is copied only a few times.
func (c *Config) planRewrite(extents []fsformat.Extent) rewritePlan {
	limit := int(c.Super.MaxExtents)
	if len(extents) == 0 || len(extents) > softExtentFactor*limit {
		return rewritePlan{old: extents, whole: true}
	}
	blocks := usageOf(extents)
	wasted, live := 0, make([]int, 0, len(blocks))
	for _, u := range blocks {
		wasted, live = wasted+u.size-u.live, append(live, u.live)
	}
	length := extents[len(extents)-1].End() - extents[0].Off
	var keep func(blockUsage) bool
	switch {
	case wasted > max(length, int(c.Super.StripeSize)/4):
		keep = func(u blockUsage) bool { return 2*u.live >= u.size }
	case len(blocks) > limit:
		slices.Sort(live)
		keep = func(u blockUsage) bool { return u.live > 2*live[len(live)/2] }
	default:
		return rewritePlan{}
	}
	old := slices.DeleteFunc(slices.Clone(extents), func(e fsformat.Extent) bool { return keep(blocks[e.Block]) })
	if 5*extentBytes(old) > 2*length { // Copying the rest too costs little more, and leaves a single extent.
		return rewritePlan{old: extents, whole: true}
	}
	return rewritePlan{old: old}
}

// check queues a stripe that the mount has written, if the stripe needs a rewrite.
func (d *defragmenter) check(s stripeID) {
	p := d.cache.pages[s.page]
	if p == nil || d.fragmented[s.stripeRef] {
		return
	}
	if plan := d.cfg.planRewrite(fsformat.DecodeExtents(p.Get(s.key()))); len(plan.old) > 0 {
		d.queueRewrite(s.stripeRef)
	}
}

func (d *defragmenter) queueRewrite(s stripeRef) {
	if !d.fragmented[s] {
		d.fragmented[s] = true
		d.queue = append(d.queue, s)
		d.wake()
	}
}

// takeFailure returns and forgets the reason why the last rewrite of a stripe failed, or returns 0.
func (d *defragmenter) takeFailure(s stripeRef) Errno {
	errno := d.failures[s]
	delete(d.failures, s)
	return errno
}

// limitFragmentation makes a write wait while a stripe has far too many extents.
func (c *Call) limitFragmentation(s *stripe) {
	m := c.m
	if len(s.extents) <= hardExtentFactor*int(m.cfg.Super.MaxExtents) {
		return
	}
	if errno := m.defrag.takeFailure(s.stripeRef); errno != 0 {
		c.fail(errno)
	}
	m.defrag.queueRewrite(s.stripeRef)
	m.journal.flushUpTo(m.journal.lastSlot())
	c.waitForStore()
}

// run rewrites the queued stripes, one at a time.
func (d *defragmenter) run(t *task) {
	for {
		t.until(func() bool { return len(d.queue) > 0 })
		ref := d.queue[0]
		d.queue = d.queue[1:]
		slot := d.journal.lastSlot()
		t.until(func() bool { return d.journal.committed >= slot })
		delete(d.failures, ref)
		if errno, failed := errors.AsType[Errno](d.rewrite(t, ref, d.cfg.planRewrite)); failed && errno != ESTALE {
			d.failures[ref] = errno
		}
		delete(d.fragmented, ref)
	}
}

// rewrite copies some extents of a stripe into one new block. Writes to the stripe continue meanwhile.
func (d *defragmenter) rewrite(t *task, ref stripeRef, makePlan planner) error {
	var plan rewritePlan
	carried := map[fsformat.BlockID][]byte{}
	err := t.call(d.calls, func(c *Call) (err error) {
		plan, err = c.beginRewrite(ref, makePlan, carried)
		return err
	})
	old := plan.old
	if err != nil || len(old) == 0 {
		return err
	}
	start := old[0].Off
	data := make([]byte, old[len(old)-1].End()-start)
	var unreadable []fsformat.BlockID
	inParallel(t, blocksOf(old), func(t *task, id fsformat.BlockID) {
		content := carried[id]
		if content == nil {
			r, _ := t.do(Request{Kind: Get, Key: id.Key()})
			content = r.Data
		}
		for _, e := range old {
			switch {
			case e.Block != id:
			case e.BlockOff+e.Len > len(content):
				unreadable = append(unreadable, id)
				return
			default:
				copy(data[e.Off-start:e.End()-start], content[e.BlockOff:])
			}
		}
	})
	return t.call(d.calls, func(c *Call) error { return c.installRewrite(ref, plan, data, unreadable) })
}

// beginRewrite plans the rewrite of a stripe, without the blocks that wait for their upload. It adds the content of the
// plan's carried blocks to the argument named "carried".
func (c *Call) beginRewrite(ref stripeRef, makePlan planner, carried map[fsformat.BlockID][]byte) (plan rewritePlan, err error) {
	defer c.finish(&err)
	m := c.m
	c.enterToChange()
	s := c.findStripe(c.leaseNode(ref.ino), ref.index, c.leaseMap)
	plan = makePlan(s.extents)
	for _, id := range blocksOf(plan.old) {
		if b := m.uploads.unstored[id]; b != nil && b.carried {
			m.uploads.sealBlock(b) // The copy would lack later writes to the block.
			carried[id] = b.data
		}
	}
	plan.old = slices.DeleteFunc(plan.old, func(e fsformat.Extent) bool {
		return m.uploads.unstored[e.Block] != nil && carried[e.Block] == nil
	})
	return plan, nil
}

// installRewrite moves the live parts of the plan's extents to a new block. data holds their content, starting at the
// offset of the first extent.
func (c *Call) installRewrite(ref stripeRef, plan rewritePlan, data []byte, unreadable []fsformat.BlockID) (err error) {
	defer c.finish(&err)
	m, old := c.m, plan.old
	c.enterToChange()
	n := c.leaseNode(ref.ino)
	s := c.findStripe(n, ref.index, c.leaseMap)
	if plan.whole && slices.ContainsFunc(old, func(e fsformat.Extent) bool { return !covers(s.extents, e) }) {
		return nil // the file has been truncated, or has a new hole
	}
	copied := setOf(blocksOf(old))
	c.require(!slices.ContainsFunc(s.extents, func(e fsformat.Extent) bool { return slices.Contains(unreadable, e.Block) }), EIO)
	if !slices.ContainsFunc(s.extents, func(e fsformat.Extent) bool { return copied[e.Block] }) {
		return nil // everything has been overwritten
	}
	target := fsformat.Extent{Off: old[0].Off, Len: len(data), Block: m.uploads.nextBlockID()}
	var merged []fsformat.Extent
	var packed []byte
	if plan.whole {
		merged, packed = []fsformat.Extent{target}, data
	}
	for _, e := range s.extents {
		if copied[e.Block] {
			if plan.whole {
				continue
			}
			e.Block, e.BlockOff = target.Block, len(packed)
			packed = append(packed, data[e.Off-target.Off:][:e.Len]...)
		}
		merged, _ = replaceRange(merged, e.Off, e.End(), e)
	}
	if !plan.frees || m.space.errno != EDQUOT || m.stall.active() {
		c.reserve(len(packed))
	}
	b := m.uploads.startBlock(stripeID{ref, s.page.ID})
	m.uploads.setBlockData(b, packed)
	c.replaceExtents(n, &s, 0, fsformat.MaxBlockSize, false, merged...)
	m.uploads.sealBlock(b)
	m.stats.StripesDefragmented++
	return nil
}
