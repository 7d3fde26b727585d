package mount

import (
	"errors"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// defragmenter holds the state of the task that rewrites a stripe as one block. Without it, small writes
// would make reads slow, and partly overwritten blocks would waste space.
type defragmenter struct {
	defragQueue  []stripeRef
	fragmented   map[stripeRef]bool  // fragmented holds the stripes that are queued or being rewritten.
	defragErrors map[stripeRef]Errno // defragErrors holds the reason why the last rewrite of a stripe failed.
}

// hardExtentFactor limits fragmentation. Writes to a stripe wait for its rewrite while the stripe has more
// than hardExtentFactor * Geometry.MaxExtents extents.
const hardExtentFactor = 8

// needsRewrite reports whether a stripe has too many extents, or wastes more space than a rewrite would take.
func (m *Machine) needsRewrite(extents []fsformat.Extent) bool {
	if len(extents) < 2 {
		return false
	}
	if len(extents) > int(m.cfg.Super.MaxExtents) {
		return true
	}
	sizes := map[fsformat.BlockID]int{} // the end of a block's last extent is a lower bound of its size
	for _, e := range extents {
		sizes[e.Block] = max(sizes[e.Block], e.BlockOff+e.Len)
	}
	wasted := -extentBytes(extents)
	for _, size := range sizes {
		wasted += size
	}
	return wasted > max(extents[len(extents)-1].End()-extents[0].Off, int(m.cfg.Super.StripeSize)/4)
}

// checkFragmentation queues a stripe that the mount has written, if the stripe needs a rewrite.
func (m *Machine) checkFragmentation(s stripeID) {
	if p := m.pages[s.page]; p != nil && !m.fragmented[s.stripeRef] && m.needsRewrite(fsformat.DecodeExtents(p.Get(s.key()))) {
		m.queueRewrite(s.stripeRef)
	}
}

func (m *Machine) queueRewrite(s stripeRef) {
	if !m.fragmented[s] {
		m.fragmented[s], m.needsRun = true, true
		m.defragQueue = append(m.defragQueue, s)
	}
}

// limitFragmentation makes a write wait while a stripe has far too many extents.
func (c *Call) limitFragmentation(s *stripe) {
	m := c.m
	if len(s.extents) <= hardExtentFactor*int(m.cfg.Super.MaxExtents) {
		return
	}
	if errno := m.defragErrors[s.stripeRef]; errno != 0 {
		delete(m.defragErrors, s.stripeRef)
		c.fail(errno)
	}
	m.queueRewrite(s.stripeRef)
	m.flushUpTo(m.lastSlot())
	c.waitForStore()
}

func (m *Machine) defragment(t *task) {
	for {
		t.until(func() bool { return len(m.defragQueue) > 0 })
		ref := m.defragQueue[0]
		m.defragQueue = m.defragQueue[1:]
		slot := m.lastSlot()
		t.until(func() bool { return m.committed >= slot })
		delete(m.defragErrors, ref)
		if errno, failed := errors.AsType[Errno](m.rewrite(t, ref)); failed && errno != ESTALE {
			m.defragErrors[ref] = errno
		}
		delete(m.fragmented, ref)
	}
}

// rewrite copies the stored extents of a stripe into one new block. Writes to the stripe continue meanwhile.
func (m *Machine) rewrite(t *task, ref stripeRef) error {
	var old []fsformat.Extent
	err := t.call(func(c *Call) (err error) {
		defer c.finish(&err)
		c.enterToChange()
		s := c.findStripe(c.leaseNode(ref.ino), ref.index, c.leaseMap)
		if m.needsRewrite(s.extents) {
			old = slices.DeleteFunc(s.extents, func(e fsformat.Extent) bool { return m.unstored[e.Block] != nil })
		}
		return nil
	})
	if err != nil || len(old) < 2 {
		return err
	}
	start := old[0].Off
	data := make([]byte, old[len(old)-1].End()-start)
	var unreadable []fsformat.BlockID
	inParallel(t, blocksOf(old), func(t *task, id fsformat.BlockID) {
		r, _ := t.do(Request{Kind: Get, Key: id.Key()})
		for _, e := range old {
			switch {
			case e.Block != id:
			case e.BlockOff+e.Len > len(r.Data):
				unreadable = append(unreadable, id)
				return
			default:
				copy(data[e.Off-start:e.End()-start], r.Data[e.BlockOff:])
			}
		}
	})
	return t.call(func(c *Call) error { return c.installRewrite(ref, old, data, unreadable) })
}

// installRewrite stores data as a new block, and maps to that block the parts of the old extents that are still
// in use. Holes between the old extents become zeros in the block.
func (c *Call) installRewrite(ref stripeRef, old []fsformat.Extent, data []byte, unreadable []fsformat.BlockID) (err error) {
	defer c.finish(&err)
	m := c.m
	c.enterToChange()
	n := c.leaseNode(ref.ino)
	s := c.findStripe(n, ref.index, c.leaseMap)
	if slices.ContainsFunc(old, func(e fsformat.Extent) bool { return !covers(s.extents, e) }) {
		return nil // the file has been truncated, or has a new hole
	}
	copied := map[fsformat.BlockID]bool{}
	for _, e := range old {
		copied[e.Block] = true
	}
	whole := fsformat.Extent{Off: old[0].Off, Len: len(data), Block: fsformat.BlockID{Session: m.id, Seq: m.nextBlock}}
	merged := []fsformat.Extent{whole}
	for _, e := range s.extents {
		c.require(!slices.Contains(unreadable, e.Block), EIO)
		if !copied[e.Block] {
			merged, _ = replaceRange(merged, e.Off, e.End(), e)
		}
	}
	if !slices.ContainsFunc(s.extents, func(e fsformat.Extent) bool { return copied[e.Block] }) {
		return nil // everything has been overwritten
	}
	c.reserve(len(data))
	b := m.startBlock(stripeID{ref, s.page.ID})
	m.setBlockData(b, data)
	c.replaceExtents(n, &s, 0, fsformat.MaxBlockSize, false, merged...)
	m.sealBlock(b)
	m.stats.StripesDefragmented++
	return nil
}
