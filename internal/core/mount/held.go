package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// holders are the snapshots that were taken before some blocks and pages became garbage. A holder needs only the items
// that already existed when it was taken.
type holders []fsformat.Snapshot

func (h holders) needBlock(b fsformat.BlockID) bool {
	return slices.ContainsFunc(h, func(s fsformat.Snapshot) bool { return s.Follows(b) }) && !mutant.On(mutant.FreeBlockOfSnapshot)
}

func (h holders) needPage(p *page) bool {
	return p.state == pageLoaded && !mutant.On(mutant.FreePageOfSnapshot) && slices.ContainsFunc(h, func(s fsformat.Snapshot) bool {
		_, existed := p.KeyAt(s.Generation)
		return existed
	})
}

// disposal is the result of an attempt to delete a page. A page takes the highest result among its children.
type disposal uint8

const (
	disposed disposal = iota
	heldBySnapshot
	postponed // the page is leased or unreadable
)

// dispose deletes the blocks and pages of some trash. An item that a snapshot needs is not deleted. It moves to a "held
// list", which belongs to the newest such snapshot. The janitor then does not read the item again until that snapshot
// is removed. dispose returns the pages that it has to try again, and the files that it could not delete together with
// their pages. The catalog must have reached the trash's generation.
func (j *janitor) dispose(t *task, g fsformat.Trash) (left fsformat.Garbage) {
	h := holders(j.catalog.current.Before(g.Generation))
	held := fsformat.Trash{Generation: g.Generation}
	held.Blocks = j.deleteBlocks(t, g.Blocks, h)
	inParallel(t, g.Pages, func(t *task, id fsformat.PageID) {
		switch j.deletePage(t, id, h) {
		case heldBySnapshot:
			held.Pages = append(held.Pages, id)
		case postponed:
			left.Pages = append(left.Pages, id)
		}
	})
	if held.Len() > 0 {
		slices.SortFunc(held.Pages, fsformat.PageID.Compare)
		data := held.Encode()
		t.do(Request{Kind: Put, Key: fsformat.HeldKey(h[len(h)-1].Generation, data), Data: data, Priority: Essential})
	}
	left.Inodes = j.deleteWithPages(t, g.Inodes)
	return left
}

// deleteBlocks deletes the blocks that no snapshot needs, and returns the remaining blocks.
func (j *janitor) deleteBlocks(t *task, blocks []fsformat.BlockID, h holders) (held []fsformat.BlockID) {
	for _, s := range h {
		j.limits.spend(len(blocks), 1+len(s.NextBlocks))
	}
	var unused []fsformat.BlockID
	for _, b := range blocks {
		if h.needBlock(b) {
			held = append(held, b)
		} else {
			unused = append(unused, b)
		}
	}
	inParallel(t, unused, j.deleteBlock)
	return held
}

// freeIntervals is the number of janitor intervals between two searches for the objects of removed snapshots. The
// mount that removes a snapshot searches at once, so these searches find only what crashes and races have left.
const freeIntervals = 60

// freeSnapshots deletes the saved pages and the held garbage that only removed snapshots needed.
func (j *janitor) freeSnapshots(t *task) {
	j.freeAt, j.freedEdits = j.now+freeIntervals*j.cfg.JanitorInterval, j.catalog.current.Edits
	if j.catalog.current.Generation <= 1 {
		return
	}
	j.withheld = map[fsformat.PageID]bool{}
	j.listUnneeded(t, fsformat.SavedPrefix, func(keys []string) { inParallel(t, keys, j.deleteGarbage) })
	j.listUnneeded(t, fsformat.HeldPrefix, func(keys []string) {
		for _, key := range keys {
			j.processTrash(t, key)
		}
	})
}

// listUnneeded lists a prefix, and passes f the keys whose span contains no snapshot. It skips over long runs of
// other keys.
func (j *janitor) listUnneeded(t *task, prefix string, f func(keys []string)) {
	for after, more := "", true; more; {
		r, _ := t.do(Request{Kind: List, Key: prefix, After: after, Limit: listLimit})
		var unneeded []string
		for _, key := range r.Keys {
			after = key
			if s, ok := fsformat.ParseSpanKey(prefix, key); ok && j.catalog.current.Needs(s) {
				after = max(key, s.KeyPrefix(prefix)+"~")
			} else if ok {
				unneeded = append(unneeded, key)
			}
		}
		f(unneeded)
		more = len(r.Keys) == listLimit
	}
}

// FreeSnapshots frees the space of removed snapshots. Deleted files whose grace period has not passed stay in the trash.
func (c *Call) FreeSnapshots() (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	c.runJob(func(t *task) {
		m.janitor.exclusively(t, func() { m.janitor.freeSnapshots(t) })
	})
	return nil
}
