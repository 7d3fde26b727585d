package fscheck

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// findWriters notes which sessions have blocks. It must run before the freeze. A session that has no
// session object during the freeze has either ended or not started yet. If it had blocks before the freeze,
// it has ended.
func (c *checker) findWriters() error {
	c.writers = map[string]bool{}
	for item, err := range c.session.List(c.ctx, c.Name, client.ListOptions{Prefix: fsformat.BlockPrefix, Delimiter: "/"}) {
		if err != nil {
			return err
		}
		c.writers[item.Key] = true
	}
	return nil
}

// isRunning reports whether a session could still change the file system after the freeze.
func (c *checker) isRunning(id fsformat.SessionID) bool {
	s, ok := c.snap.Sessions[id]
	return ok && s.State < fsformat.Recovered || c.snap.Damaged[id.Key()] != nil
}

// isSettled reports whether the copied metadata is enough to decide that a block is leaked. A block that is not settled
// may belong to a change after the freeze, or may still be deleted by its session's cleanup.
func (c *checker) isSettled(b fsformat.BlockID) bool {
	if s, ok := c.snap.Sessions[b.Session]; ok {
		return s.State == fsformat.Swept || b.Seq < s.NextBlock
	}
	return c.writers[b.Session.BlockPrefix()] && !c.isRunning(b.Session)
}

// findLeakedPages classifies each page that the tree does not need as trash or as a leak.
func (c *checker) findLeakedPages() {
	for _, id := range slices.SortedFunc(maps.Keys(c.pages), fsformat.PageID.Compare) {
		state := c.pages[id]
		if state != unclaimed && state != disowned {
			continue
		}
		if state == unclaimed {
			p := c.page(id)
			if p == nil {
				continue
			}
			if c.heldPages[id] {
				c.heldBlocks = appendBlocks(c.heldBlocks, p.Rows)
			}
			if c.isTrash(id) {
				c.trashBlocks = appendBlocks(c.trashBlocks, p.Rows)
				continue
			}
			if c.pageMayBeInSnapshot(id) {
				continue
			}
			// A mount may add files to an empty inode page that it has created or leased.
			if id.Kind == fsformat.InodePage && (c.isRunning(creator(id)) || c.isRunning(p.Holder)) {
				continue
			}
		}
		c.leakedPages = append(c.leakedPages, id)
		c.LeakedPages++
	}
}

// isTrash reports whether the trash lists a page or the first page of its directory.
func (c *checker) isTrash(id fsformat.PageID) bool {
	return c.trashPages[id] || c.trashPages[fsformat.PageID{Kind: id.Kind, Num: id.Num}]
}

// checkBlocks merges the sorted uses of blocks with the listing of the bucket's blocks.
func (c *checker) checkBlocks() {
	slices.SortFunc(c.trashBlocks, fscopy.CompareBlocks)
	slices.SortFunc(c.heldBlocks, fscopy.CompareBlocks)
	slices.SortFunc(c.doomed, fscopy.CompareBlocks)
	slices.SortFunc(c.uses, func(a, b blockUse) int {
		return cmp.Or(fscopy.CompareBlocks(a.block, b.block), cmp.Compare(a.ino, b.ino), cmp.Compare(a.stripe, b.stripe))
	})
	rest := c.uses
	err := c.snap.ListBlocks(c.ctx, func(id fsformat.BlockID, size int64) {
		for len(rest) > 0 && fscopy.CompareBlocks(rest[0].block, id) < 0 {
			rest = c.checkBlock(rest, -1)
		}
		switch {
		case len(rest) > 0 && rest[0].block == id:
			rest = c.checkBlock(rest, size)
		case c.isHeld(id):
			c.SnapshotBlocks, c.SnapshotBytes = c.SnapshotBlocks+1, c.SnapshotBytes+size
			if !c.willBeDeleted(id) && c.isSettled(id) {
				c.unlistedBlocks = append(c.unlistedBlocks, id)
			}
		case c.willBeDeleted(id):
			c.TrashBlocks, c.TrashBytes = c.TrashBlocks+1, c.TrashBytes+size
		case c.isSettled(id):
			c.leakedBlocks = append(c.leakedBlocks, id)
			c.LeakedBlocks, c.LeakedBytes = c.LeakedBlocks+1, c.LeakedBytes+size
		}
	})
	for c.err = cmp.Or(c.err, err); len(rest) > 0 && c.err == nil; {
		rest = c.checkBlock(rest, -1)
	}
}

func (c *checker) willBeDeleted(id fsformat.BlockID) bool {
	_, listed := slices.BinarySearchFunc(c.trashBlocks, id, fscopy.CompareBlocks)
	_, doomed := slices.BinarySearchFunc(c.doomed, id, fscopy.CompareBlocks)
	return listed || doomed
}

// checkBlock checks the block that the first element of the sorted uses refers to. It returns the remaining uses, which
// refer to later blocks. size is the size of the stored block, or -1 if the block is missing.
func (c *checker) checkBlock(uses []blockUse, size int64) []blockUse {
	first, end, live := uses[0], uses[0].end, 0
	for previous := first; len(uses) > 0 && uses[0].block == first.block; previous, uses = uses[0], uses[1:] {
		u := uses[0]
		live += int(u.length)
		if end = max(end, u.end); u.ino != previous.ino || u.stripe != previous.stripe {
			c.problem(UsedTwice, u.ino, u.block.Key(), "stripe %d uses a block of stripe %d of inode %d", u.stripe, first.stripe, first.ino)
		}
	}
	c.Blocks++
	switch {
	case size < 0:
		c.problem(MissingBlock, first.ino, first.block.Key(), "a block of stripe %d is missing", first.stripe)
	case size < int64(end):
		c.problem(BadExtent, first.ino, first.block.Key(), "stripe %d needs %d bytes of a block that has %d", first.stripe, end, size)
	case c.willBeDeleted(first.block):
		c.problem(UsedInTrash, first.ino, first.block.Key(), "a block of stripe %d is in the trash", first.stripe)
	case mount.IsSparse(&c.snap.Super.Geometry, live, int(size)):
		c.sparse = append(c.sparse, mount.SparseBlock{Ino: first.ino, Stripe: first.stripe, Block: first.block, Size: int(size)})
		c.SparseBlocks, c.UnusedBytes = c.SparseBlocks+1, c.UnusedBytes+size-int64(live)
	}
	return uses
}

// parallelRemoves is how many leaked objects are removed at a time.
const parallelRemoves = 64

// reclaim deletes the leaks, rewrites the sparse blocks and empties the trash. It is safe to run after the freeze has
// ended, because nothing can refer to a leaked object again.
func (c *checker) reclaim() error {
	eg, ctx := errgroup.WithContext(c.ctx)
	eg.SetLimit(parallelRemoves)
	remove := func(key string, when client.Condition) {
		if ctx.Err() != nil {
			return
		}
		eg.Go(func() error {
			_, err := c.session.Delete(ctx, foci.Name{Bucket: c.Name, Key: key}, when)
			if err != nil && (foci.KindOf(err) == foci.PreconditionFailed || foci.KindOf(err) == foci.NotFound) {
				return nil // A mount has changed or removed the page since the snapshot.
			}
			return err
		})
	}
	for _, id := range c.leakedPages {
		remove(id.Key(), client.Condition{IfVersion: c.snap.Version(id.Key())})
	}
	for _, id := range c.leakedBlocks {
		remove(id.Key(), client.Condition{})
	}
	if err := cmp.Or(eg.Wait(), context.Cause(c.ctx)); err != nil {
		return err
	}
	if err := c.trashLeaks(); err != nil {
		return err
	}
	// On full disks, the copies of the sparse blocks need the space of the trash.
	if err := c.emptyTrash(); err != nil || len(c.sparse) == 0 {
		return err
	}
	if err := c.snap.Volume().Do(c.ctx, func(call *mount.Call) error { return call.Compact(c.sparse) }); err != nil {
		return &foci.Error{Kind: foci.KindOf(err), Where: "file system " + c.Name, Msg: "the sparse blocks could not be rewritten", Err: err, Fix: "run the command again"}
	}
	return c.emptyTrash()
}

func (c *checker) emptyTrash() error {
	if err := c.snap.Volume().Do(c.ctx, func(call *mount.Call) error { return call.Reclaim(true) }); err != nil {
		return &foci.Error{Kind: foci.KindOf(err), Where: "file system " + c.Name, Msg: "the trash could not be emptied", Err: err, Fix: "run the command again"}
	}
	return nil
}

// trashLeaks moves leaks to the trash if they cannot be deleted directly. Removing an inode needs the lease of its
// page. A block in unlistedBlocks must stay until the snapshots from before the check have been removed.
func (c *checker) trashLeaks() error {
	const perList = 4096
	var lists []fsformat.Garbage
	for inodes := range slices.Chunk(c.leakedInodes, perList) {
		lists = append(lists, fsformat.Garbage{Inodes: inodes})
	}
	for blocks := range slices.Chunk(c.unlistedBlocks, perList) {
		lists = append(lists, fsformat.Garbage{Blocks: blocks})
	}
	for _, g := range lists {
		id := fsformat.TrashID{Due: time.Now().UnixMilli(), Slot: rand.Uint64() >> 1}
		data := (&fsformat.Trash{Garbage: g, Generation: c.snap.Generation}).Encode()
		if _, err := c.session.Put(c.ctx, foci.Name{Bucket: c.Name, Key: id.Key()}, bytes.NewReader(data), int64(len(data)), client.PutOptions{}); err != nil {
			return err
		}
	}
	return nil
}
