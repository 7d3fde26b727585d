package fsreplica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// SendOptions are the settings of [Replica.Send].
type SendOptions struct {
	// Encrypt returns the encryption for an object's copy, given the name of the master key that encrypts the object in
	// the source.
	Encrypt func(ctx context.Context, key string) (client.Encryption, error)
	// Report is called often with a phrase that describes the progress. It may be called concurrently.
	Report func(activity string)
	// Pace, unless it is nil, is called before n bytes of a page or a block are sent. It may block, and may be called concurrently.
	Pace func(ctx context.Context, n int) error
	// RecentOnly keeps only the most recent snapshots, instead of up to [MaxKept] snapshots.
	RecentOnly bool
}

// Sent summarizes a call of [Replica.Send].
type Sent struct {
	Snapshot      string // Snapshot is empty if nothing has changed since the last snapshot.
	Pages, Blocks int64  // Pages and Blocks count the objects that were copied.
}

// round is one call of Send.
type round struct {
	*Replica
	SendOptions
	source *Replica // source reads the source's bucket.
	snap   *fscopy.Copy
	tree   fscopy.Tree
	commit commit

	pages, blocks atomic.Int64

	mu sync.Mutex // mu guards the fields below while pages are staged.
	// wanted holds the blocks that the staged pages refer to. present holds the blocks that the old versions of those
	// pages refer to.
	wanted, present []fsformat.BlockID
	// leftover holds the blocks that failed rounds may have copied.
	leftover []fsformat.BlockID
}

// Send copies a new snapshot of the file system in another bucket. It reads all pages of the source, and sends only
// the pages and blocks that have changed. After a failure, the replica still has its last complete snapshot.
func (r *Replica) Send(ctx context.Context, from *client.Client, bucket string, o SendOptions) (Sent, error) {
	snap, err := fscopy.Take(ctx, from, bucket, fscopy.Options{
		Purpose: "(foci mirror)", Limited: true, MaxPause: mount.DefaultMaxPause,
		Waiting: o.Report, Progress: func() { o.Report("reading the file system's metadata") },
	})
	if err != nil {
		return Sent{}, err
	}
	defer snap.Close()
	d := &round{Replica: r, SendOptions: o, source: Open(from, bucket), snap: snap}
	s, err := d.claim(ctx)
	if err != nil {
		return Sent{}, err
	}
	vacant, err := d.stage(ctx)
	if err == nil {
		err = d.copyBlocks(ctx)
	}
	if ctx.Err() == nil { // Report an expired snapshot first: the expiry causes the other errors, and the copy may lack pages.
		err = cmp.Or(snap.Release(ctx), err)
	}
	sent := Sent{Pages: d.pages.Load(), Blocks: d.blocks.Load()}
	if err = cmp.Or(err, ctx.Err()); err == nil && (sent.Pages > 0 || len(d.leftover) > 0) {
		s.Commit, sent.Snapshot = &d.commit, d.commit.Snapshot.Name
		if err = d.stageGarbage(ctx); err == nil {
			err = r.save(ctx, s)
		}
	}
	if err == nil {
		err = r.apply(ctx, s.Commit, o.Report)
	}
	if err == nil {
		err = r.free(ctx, vacant, o.Report)
	}
	return sent, err
}

// claim finishes the previous commit, and makes this round the only one that can commit.
func (d *round) claim(ctx context.Context) (s *state, err error) {
	if d.tree, err = d.snap.Tree(ctx); err != nil {
		return nil, err
	}
	taken := d.snap.Catalog.Find(d.snap.Generation)
	if taken == nil {
		return nil, &foci.Error{Kind: foci.Busy, Msg: "the source's snapshot has expired", Fix: "try again"}
	}
	data, err := d.snap.Read(fsformat.CounterKey)
	counter, malformed := fsformat.DecodeCounter(data)
	if d.tree.Damaged > 0 || cmp.Or(err, malformed) != nil {
		return nil, d.damaged("its metadata is damaged")
	}
	d.commit = commit{Snapshot: *taken, Super: d.snap.Super.Encode(), RecentOnly: d.RecentOnly}
	d.commit.Snapshot.Name = fmt.Sprintf("%s%s-%d", namePrefix, time.Unix(0, taken.Time).UTC().Format("20060102-150405"), taken.Generation)
	if s, err = d.stateFor(ctx, d.source.client, d.source.bucket); err != nil {
		return nil, err
	}
	if s.Claimed >= d.snap.Generation {
		return nil, errOvertaken
	}
	if err := d.apply(ctx, s.Commit, d.Report); err != nil {
		return nil, err
	}
	s.Claimed, s.Sessions = d.snap.Generation, counter.Last
	return s, d.save(ctx, s)
}

func (d *round) damaged(why string) error {
	return &foci.Error{Kind: foci.Corrupt, Where: "file system " + d.source.bucket, Msg: "cannot be mirrored, because " + why, Fix: "run foci fs check " + d.source.bucket}
}

// change is a page that differs between the source and the replica.
type change struct {
	fsformat.Page
	meta       []byte
	sealedWith string
	replaces   bool // replaces is true if the replica already has a version of the page.
}

// errStopped ends an export early.
var errStopped = errors.New("the export was stopped")

// stage uploads staged copies of the pages that differ. It returns the pages that were vacant and stay vacant.
func (d *round) stage(ctx context.Context) (vacant []client.Item, err error) {
	if d.leftover, err = d.stagedBlocks(ctx, d.snap.Generation); err != nil {
		return nil, err
	}
	held := map[string]client.Item{}
	for item, err := range d.list(ctx, fsformat.PagePrefix) {
		if err != nil {
			return nil, err
		}
		held[item.Key] = item
		d.Report("comparing the file system with the destination")
	}
	err = each(ctx, func(yield func(*change, error) bool) {
		if err := d.export(ctx, held, yield); err != nil {
			if err != errStopped {
				yield(nil, err)
			}
			return
		}
		for key, item := range held { // The source no longer has these pages.
			id, ok := fsformat.ParsePageKey(key)
			if _, empty := vacancy(item.Meta); empty {
				vacant = append(vacant, item)
			} else if ok && !yield(&change{Page: fsformat.Page{ID: id}, meta: vacantMeta(fsformat.Span{}), replaces: true}, nil) {
				return
			}
		}
	}, d.stagePage)
	return vacant, err
}

// export yields the snapshot's pages that differ from the replica's pages. The held argument lists the replica's pages,
// and export deletes every page of the snapshot from that argument.
func (d *round) export(ctx context.Context, held map[string]client.Item, yield func(*change, error) bool) error {
	return d.snap.Export(ctx, d.tree, func(o fscopy.Object) error {
		if o.Key == fsformat.TallyKey {
			d.commit.Tally = o.Data
		}
		id, ok := fsformat.ParsePageKey(o.Key)
		if !ok {
			return nil
		}
		p, err := fsformat.DecodePage(id, o.Data)
		if err != nil {
			return err
		}
		d.Report("comparing the file system with the destination")
		sum := digestOf(&p)
		d.commit.Digest.add(sum)
		old, replaces := held[o.Key]
		delete(held, o.Key)
		if !bytes.Equal(old.Meta, sum[:]) && !yield(&change{fsformat.Page{ID: id, Rows: p.Rows}, sum[:], o.SealedWith, replaces}, nil) {
			return errStopped
		}
		return nil
	})
}

func (d *round) stagePage(ctx context.Context, c *change) error {
	var old storedPage
	encryption, err := d.encryption(ctx, c.sealedWith)
	if err == nil && c.replaces {
		old, err = d.page(ctx, c.ID, c.ID.Key())
	}
	if err = foci.Except(err, foci.NotFound); err != nil { // A former sender may have deleted a vacant page.
		return err
	}
	d.mu.Lock()
	d.wanted, d.present = append(d.wanted, blocksOf(&c.Page)...), append(d.present, blocksOf(&old.Page)...)
	d.mu.Unlock()
	d.Report(fmt.Sprintf("copying page %d of the changed metadata", d.pages.Add(1)))
	return d.send(ctx, stagedKey(d.snap.Generation, c.ID.Key()), c.Encode(), client.PutOptions{Meta: client.Meta(c.meta), Encryption: encryption})
}

// send stores a page or a block at the pace that the options allow.
func (d *round) send(ctx context.Context, key string, data []byte, o client.PutOptions) error {
	if d.Pace != nil {
		if err := d.Pace(ctx, len(data)); err != nil {
			return err
		}
	}
	return d.put(ctx, d.data, key, data, o)
}

func (d *round) encryption(ctx context.Context, key string) (client.Encryption, error) {
	if key == "" {
		return client.Encryption{}, nil
	}
	return d.Encrypt(ctx, key)
}

// stagedBlocks returns the sorted blocks of the pages that were staged for generations below g.
func (r *Replica) stagedBlocks(ctx context.Context, g fsformat.Generation) (blocks []fsformat.BlockID, err error) {
	var mu sync.Mutex
	err = each(ctx, r.list(ctx, stagedPrefix), func(ctx context.Context, item client.Item) error {
		id, ok := fsformat.ParsePageKey(unstaged(item.Key))
		if !ok || item.Key >= stagedKey(g, "") {
			return nil
		}
		p, err := r.page(ctx, id, item.Key)
		mu.Lock()
		defer mu.Unlock()
		blocks = append(blocks, blocksOf(&p.Page)...)
		return foci.Except(err, foci.NotFound)
	})
	return sorted(blocks), err
}

func sorted(blocks []fsformat.BlockID) []fsformat.BlockID {
	slices.SortFunc(blocks, fscopy.CompareBlocks)
	return slices.Compact(blocks)
}

func contains(sorted []fsformat.BlockID, b fsformat.BlockID) bool {
	_, found := slices.BinarySearchFunc(sorted, b, fscopy.CompareBlocks)
	return found
}

// copyBlocks copies the blocks that the staged pages add.
func (d *round) copyBlocks(ctx context.Context) error {
	d.present = sorted(d.present)
	missing := slices.DeleteFunc(sorted(d.wanted), func(b fsformat.BlockID) bool { return contains(d.present, b) })
	var done atomic.Int64
	return each(ctx, all(missing), func(ctx context.Context, b fsformat.BlockID) error {
		d.Report(fmt.Sprintf("copying block %d of %d", done.Add(1), len(missing)))
		if contains(d.leftover, b) {
			if _, err := d.meta.Stat(ctx, d.name(b.Key())); !is(foci.NotFound, err) {
				return err
			}
		}
		block, err := d.source.get(ctx, b.Key())
		if is(foci.NotFound, err) {
			return d.damaged("its block " + b.Key() + " is missing")
		}
		if err != nil {
			return err
		}
		encryption, err := d.encryption(ctx, block.SealedWith)
		if err != nil {
			return err
		}
		d.blocks.Add(1)
		return d.send(ctx, b.Key(), block.Data, client.PutOptions{Encryption: encryption})
	})
}

// heldItems is the number of blocks or pages in one held list.
const heldItems = 4096

// stageGarbage stages the held lists of the blocks that the snapshot no longer uses.
func (d *round) stageGarbage(ctx context.Context) error {
	catalog, _, err := d.catalog(ctx)
	if err != nil {
		return err
	}
	garbage := slices.DeleteFunc(sorted(slices.Concat(d.present, d.leftover)), func(b fsformat.BlockID) bool { return contains(d.tree.Blocks, b) })
	for blocks := range slices.Chunk(garbage, heldItems) {
		key, data := heldList(&catalog, fsformat.Trash{Garbage: fsformat.Garbage{Blocks: blocks}, Generation: d.snap.Generation})
		if err := d.put(ctx, d.meta, stagedKey(d.snap.Generation, key), data, client.PutOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// heldList returns the list that holds garbage for the newest snapshot that may need it. Without such a snapshot,
// the list belongs to generation 0, which no snapshot has.
func heldList(c *fsformat.Catalog, t fsformat.Trash) (key string, data []byte) {
	var holder fsformat.Generation
	if earlier := c.Before(t.Generation); len(earlier) > 0 {
		holder = earlier[len(earlier)-1].Generation
	}
	data = t.Encode()
	return fsformat.HeldKey(holder, data), data
}
