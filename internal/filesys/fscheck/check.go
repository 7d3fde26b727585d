package fscheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Options are the settings of [Check].
type Options struct {
	// Reclaim deletes the leaks, rewrites the sparse blocks, and empties the trash without regard to the grace
	// period. It has no effect if the check finds damage, and never deletes an object that a snapshot may need.
	Reclaim bool
	// Patience, RecoverSilent and Waiting are as in [fscopy.Options].
	Patience      time.Duration
	RecoverSilent bool
	Waiting       func(reason string)
}

// Check verifies the file system in a bucket. Damage is part of the report, and is not an error. The
// client needs the rights to read and to write the bucket.
func Check(ctx context.Context, cl *client.Client, bucket string, o Options) (*Report, error) {
	super, err := volume.Superblock(ctx, cl, bucket)
	if err != nil {
		return nil, err
	}
	c := &checker{
		Report: Report{Name: bucket, Problems: []Problem{}}, ctx: ctx,
		session: peer.With(cl.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata}),
		files:   map[fsformat.Ino]file{}, dirs: map[fsformat.Ino]*directory{}, pages: map[fsformat.PageID]pageState{},
		trashInodes: map[fsformat.Ino]bool{}, trashPages: map[fsformat.PageID]bool{}, heldPages: map[fsformat.PageID]bool{},
	}
	if err := c.findWriters(); err != nil {
		return nil, err
	}
	copying := fscopy.Options{
		Purpose: "(foci fs check)", Everything: true,
		Patience: o.Patience, RecoverSilent: o.RecoverSilent, Waiting: o.Waiting,
	}
	if c.snap, err = fscopy.Take(ctx, cl, bucket, copying); err != nil {
		return c.explain(super, err)
	}
	defer c.snap.Close()
	c.Paused = c.snap.Paused
	for _, step := range []func(){c.readTrash, c.readInodes, c.walkTree, c.checkLinks, c.findLeakedPages, c.checkBlocks, c.checkCounter, c.checkSnapshots, c.addPaths} {
		if step(); c.failed() {
			return nil, c.err
		}
	}
	if err := c.snap.Release(ctx); err != nil {
		return nil, err
	}
	if o.Reclaim && c.Damage == 0 {
		if err := c.reclaim(); err != nil {
			return nil, err
		}
		c.Reclaimed = true
	}
	report := c.Report
	return &report, nil
}

// checker is one run of [Check].
type checker struct {
	Report
	ctx     context.Context
	session *client.Session
	snap    *fscopy.Copy
	err     error // err is the first failure of the check itself.

	// writers holds the block prefixes of the sessions that had stored a block before the freeze.
	writers map[string]bool
	// lastSession is the highest session ID that appears in a page number or in the ID of a used block.
	lastSession fsformat.SessionID

	files map[fsformat.Ino]file
	dirs  map[fsformat.Ino]*directory
	pages map[fsformat.PageID]pageState
	uses  []blockUse

	trashInodes map[fsformat.Ino]bool
	trashPages  map[fsformat.PageID]bool
	trashBlocks []fsformat.BlockID // trashBlocks are listed in the trash, directly or through a page.
	doomed      []fsformat.BlockID // doomed holds the blocks of removed files.
	// heldPages and heldBlocks are the part of the trash that waits for the removal of a snapshot.
	heldPages  map[fsformat.PageID]bool
	heldBlocks []fsformat.BlockID

	leakedBlocks []fsformat.BlockID
	leakedPages  []fsformat.PageID
	leakedInodes []fsformat.Ino
	sparse       []mount.SparseBlock
	// unlistedBlocks may be in a snapshot, but are in neither the tree nor the trash.
	unlistedBlocks []fsformat.BlockID
}

// pageState records how a stored page is used, as far as the check knows.
type pageState uint8

const (
	unclaimed pageState = iota + 1 // nothing that was read so far needs the page
	claimed                        // the page belongs to the tree or to a removed file
	disowned
	damaged
)

func (c *checker) failed() bool {
	c.err = cmp.Or(c.err, context.Cause(c.ctx))
	return c.err != nil
}

// problem records damage. ino and key may be zero.
func (c *checker) problem(kind Kind, ino fsformat.Ino, key, format string, args ...any) {
	if c.Damage++; len(c.Problems) < MaxProblems {
		c.Problems = append(c.Problems, Problem{Kind: kind, Inode: uint64(ino), Key: key, Detail: fmt.Sprintf(format, args...)})
	}
}

// damagedObject records the error of reading or decoding an object.
func (c *checker) damagedObject(key string, err error) {
	if fscopy.IsDamage(err) {
		c.problem(DamagedObject, 0, key, "%v", err)
	} else {
		c.err = cmp.Or(c.err, err)
	}
}

// page returns a page, or nil if the page is missing, disowned or damaged.
func (c *checker) page(id fsformat.PageID) *fsformat.Page {
	p, err := c.snap.Page(id)
	if !fscopy.IsDamage(err) {
		c.err = cmp.Or(c.err, err)
	}
	return p
}

// whyUnusable explains why page returned nil.
func (c *checker) whyUnusable(id fsformat.PageID) string {
	if c.pages[id] == damaged {
		return "damaged"
	}
	return "missing"
}

func (c *checker) readTrash() {
	for _, key := range slices.Sorted(maps.Keys(c.snap.Damaged)) {
		if id, ok := fsformat.ParsePageKey(key); ok {
			c.pages[id] = damaged
		}
		c.damagedObject(key, c.snap.Damaged[key])
	}
	for _, key := range slices.Concat(c.snap.Keys(fsformat.TrashPrefix), c.snap.Keys(fsformat.HeldPrefix)) {
		var g fsformat.Trash
		data, err := c.snap.Read(key)
		if err == nil {
			g, err = fsformat.DecodeTrash(data)
		}
		if err != nil {
			c.damagedObject(key, err)
			continue
		}
		if g.Generation > c.snap.Generation {
			continue // The items were still in use when the check began.
		}
		held := strings.HasPrefix(key, fsformat.HeldPrefix)
		if held {
			c.heldBlocks = append(c.heldBlocks, g.Blocks...)
		}
		c.trashBlocks = append(c.trashBlocks, g.Blocks...)
		for _, id := range g.Pages {
			c.trashPages[id], c.heldPages[id] = true, held
		}
		for _, ino := range g.Inodes {
			c.trashInodes[ino] = true
		}
	}
}

// readInodes decodes every page, and checks the inodes of files.
func (c *checker) readInodes() {
	var inodePages []fsformat.PageID
	for _, key := range c.snap.Keys(fsformat.PagePrefix) {
		id, ok := fsformat.ParsePageKey(key)
		if !ok {
			c.problem(DamagedObject, 0, key, "the key is not that of a page")
			continue
		}
		p, err := c.snap.Page(id)
		switch {
		case errors.Is(err, fscopy.ErrDisowned):
			c.pages[id] = disowned
		case err != nil:
			c.pages[id] = damaged
			c.damagedObject(key, err)
		case id.Kind == fsformat.RenamePage:
			c.pages[id] = claimed
		default:
			c.pages[id] = unclaimed
			c.lastSession = max(c.lastSession, creator(id))
			if id.Kind == fsformat.InodePage {
				inodePages = append(inodePages, id)
			} else if id.Kind == fsformat.DirectoryPage && id.Depth == 0 {
				c.addDirectory(p)
			}
		}
		if c.failed() {
			return
		}
	}
	for _, id := range inodePages { // Checking a file needs the state of its map pages.
		if p := c.page(id); p != nil && !c.failed() {
			c.addFiles(p)
		}
	}
}

// creator returns the session that chose a page's number.
func creator(id fsformat.PageID) fsformat.SessionID { return fsformat.SessionID(id.Num >> 32) }

func (c *checker) checkCounter() {
	if c.snap.Damaged[fsformat.CounterKey] != nil {
		return
	}
	var counter fsformat.Counter
	data, err := c.snap.Read(fsformat.CounterKey)
	if err == nil {
		counter, err = fsformat.DecodeCounter(data)
	}
	if err != nil {
		c.damagedObject(fsformat.CounterKey, err)
	} else if counter.Last < c.lastSession {
		c.problem(WrongCounter, 0, fsformat.CounterKey, "the counter is at session %d, but session %d has stored objects", counter.Last, c.lastSession)
	}
}
