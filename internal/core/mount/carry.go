package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// In format 2, the data of small writes is stored in the journal slots themselves, so that an fsync is one request. The
// slots are said to "carry" the block. A carried block stays open across slots, and each slot holds the bytes that were
// appended since the previous slot. The next write of the block's page, by a checkpoint or by a recovery, stores the
// block. These invariants hold:
//
//  1. Every byte of a carried block is in the slot of its write, even if the block has been stored meanwhile.
//  2. A page may be stored with the changes of a carried block's first slot only after that block has been sealed and
//     stored. The exception is a page that also has the changes of the slot that frees the block.
//
// The slots after a page's Applied therefore hold all committed bytes of each block that the store may lack. A mount
// and the mounts that recover its session can store the same block in any order, because their copies differ only in
// uncommitted bytes at the end.

// carriedPart is data that waits for its slot.
type carriedPart struct {
	fsformat.BlockPart
	page fsformat.PageID
}

const (
	// maxSlotData limits the data in one slot. Carried data is written twice, so above this limit a separate upload is
	// faster.
	maxSlotData = 128 << 10
	// partOverhead estimates how many bytes of a slot a part takes besides its data.
	partOverhead = 16
	// maxCarried limits the memory of the carried blocks. They may have to fit into the nodes' reserve.
	maxCarried = 8 << 20
	// checkInterval is how many parts a block gains between fragmentation checks. Checking a long extent list at every
	// fsync would be too slow.
	checkInterval = 16
)

func (u *uploader) carryLimit() int64 { return min(u.cfg.MaxDirty/2, maxCarried) }

// mayCarry reports whether a batch may take n more bytes of data. Slots are exempt from the limits on space, so they
// take no data while space is low.
func (u *uploader) mayCarry(b *batch, n int) bool {
	return u.catalog.format2() && !u.space.isLow() &&
		b.partBytes+n <= maxSlotData && u.carriedBytes+int64(n) <= u.carryLimit()
}

// carriesTooMuch reports whether a checkpoint should store the carried blocks at once.
func (u *uploader) carriesTooMuch() bool {
	return u.carriedBytes > u.carryLimit()/2 || u.carriedBytes > 0 && u.space.isLow()
}

// carry adds a block's bytes to the batch, starting at an offset.
func (b *batch) carry(block *block, off int) {
	part := fsformat.BlockPart{Block: block.id, Off: off, Data: string(block.data[off:])}
	b.parts = append(b.parts, carriedPart{part, block.stripe.page})
	b.partBytes += len(part.Data) + partOverhead
}

// carryNewBlocks moves the blocks of a closed batch into its slot, provided that the batch then has no upload left to
// wait for.
func (u *uploader) carryNewBlocks(b *batch) {
	b.blocks = slices.DeleteFunc(b.blocks, func(block *block) bool { return block.done })
	size := 0
	for _, block := range b.blocks {
		if block.sealed {
			return
		}
		size += len(block.data)
	}
	if !u.mayCarry(b, size) {
		return
	}
	for _, block := range b.blocks {
		u.setBlockData(block, append(make([]byte, 0, len(block.data)), block.data...))
		block.carried = true
		u.carriedBytes += int64(cap(block.data))
		b.carry(block, 0)
	}
	b.blocks = nil
}

// attachParts adds the data of a closed batch to the changes of its slot.
func (u *uploader) attachParts(b *batch, slot *fsformat.Slot) {
	for _, part := range b.parts {
		// The slot may lack the page if the file's deletion was committed during a stall.
		if change := findChange(slot, part.page); change != nil {
			change.Parts = append(change.Parts, part.BlockPart)
		}
		if block := u.unstored[part.Block]; block != nil {
			if block.parts++; block.parts%checkInterval == 1 {
				u.defrag.check(block.stripe)
			}
		}
	}
}

// commitCarried assigns the blocks that begin in a committed slot to their pages.
func (u *uploader) commitCarried(slot *fsformat.Slot) {
	for _, change := range slot.Changes {
		u.stats.BytesJournaled += uint64(change.DataSize())
		for _, part := range change.Parts {
			if p, b := u.cache.pages[change.Page], u.unstored[part.Block]; b != nil && part.Off == 0 {
				p.carried = append(p.carried, b)
			}
		}
	}
}

// dropCarried forgets the carried blocks among committed garbage, unless a checkpoint is storing them. It returns
// the rest of the garbage.
func (u *uploader) dropCarried(g fsformat.Garbage) fsformat.Garbage {
	var stored []fsformat.BlockID
	for _, id := range g.Blocks {
		if b := u.unstored[id]; b != nil && b.carried && !b.storing {
			u.forgetBlock(b)
		} else {
			stored = append(stored, id)
		}
	}
	g.Blocks = stored
	return g
}

// storeCarried stores the carried blocks of the given page images. The task must not have waited since it took the
// images.
func (u *uploader) storeCarried(t *task, images []image) {
	var blocks []*block
	for _, im := range images {
		for _, b := range im.page.carried {
			if !b.done {
				u.sealBlock(b)
				b.storing = true
				blocks = append(blocks, b)
			}
		}
		im.page.carried = nil
	}
	store := func(t *task) {
		inParallel(t, blocks, func(t *task, b *block) {
			t.until(u.session.leasesValid) // After a recovery the block may have been deleted, and another copy would leak.
			u.space.putCommitted(t, Request{Kind: Put, Key: b.id.Key(), Data: b.data, Order: u.session.guess()})
			u.forgetBlock(b)
		})
	}
	if mutant.On(mutant.PageBeforeCarriedBlocks) {
		u.spawn(store)
		return
	}
	store(t)
}

// blockInMemory returns the content of a block that a page refers to, if the store may lack the block.
func (u *uploader) blockInMemory(p *page, id fsformat.BlockID) []byte {
	if b := u.unstored[id]; b != nil {
		return b.data
	}
	return p.replayed[id]
}
