package fsadmin

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// flushWait is how long a mount usually takes to write a deletion to its journal.
	flushWait = 250 * time.Millisecond
	// parallelPages is how many pages are read at a time.
	parallelPages = 64
)

// garbage maps each item to the generation in which the item became unreachable.
type garbage[ID comparable] map[ID]fsformat.Generation

// add records items. The content of a deleted file is listed again when the file leaves the trash, so the lowest
// generation counts.
func (g garbage[ID]) add(generation fsformat.Generation, ids ...ID) {
	for _, id := range ids {
		if known, ok := g[id]; !ok || generation < known {
			g[id] = generation
		}
	}
}

// heldSpace measures the space that snapshots hold. It uses the same rules as a mount to decide which garbage and saved
// pages a snapshot needs. Its cost therefore depends on the changes since the oldest snapshot and not on the number of
// files.
type heldSpace struct {
	session *client.Session
	bucket  string
	catalog fsformat.Catalog
	result  []Snapshot // result has one element for each snapshot of the catalog.

	trash int64 // trash is the size of the unreachable blocks, whether or not a snapshot needs them.

	blocks garbage[fsformat.BlockID]
	pages  garbage[fsformat.PageID]
	files  map[fsformat.PageID]garbage[fsformat.Ino] // files holds the deleted files that may still have rows.
}

func newHeldSpace(c *client.Client, bucket string) *heldSpace {
	return &heldSpace{
		session: session(c), bucket: bucket,
		blocks: garbage[fsformat.BlockID]{}, pages: garbage[fsformat.PageID]{}, files: map[fsformat.PageID]garbage[fsformat.Ino]{},
	}
}

// countGarbage charges the size of each unreachable object to the snapshots that need it.
func (h *heldSpace) countGarbage(ctx context.Context) error {
	for _, step := range []func(context.Context) error{h.readGarbage, h.expandFiles, h.countPages, h.countBlocks} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// charge adds an object's size to each snapshot that is older than the given generation and needs the object.
func (h *heldSpace) charge(size int64, below fsformat.Generation, needs func(*fsformat.Snapshot) bool) {
	var last *Snapshot
	holders := 0
	for i := range h.catalog.Before(below) {
		if needs(&h.catalog.Snapshots[i]) {
			last, holders = &h.result[i], holders+1
			last.Shared += size
		}
	}
	if holders == 1 {
		last.Exclusive, last.Shared = last.Exclusive+size, last.Shared-size
	}
}

// readGarbage reads the journals, the trash and the held lists, in that order, because garbage moves through them in
// that order. It first waits for the mounts to flush their journals, so that the result includes a file that the user
// has just deleted.
func (h *heldSpace) readGarbage(ctx context.Context) error {
	wait.For(ctx, flushWait)
	for _, prefix := range []string{fsformat.JournalPrefix, fsformat.TrashPrefix, fsformat.HeldPrefix} {
		err := fscopy.Fetch(ctx, h.session, h.bucket, prefix, func(o fscopy.Object) error {
			if slot, damage := fsformat.DecodeSlot(o.Data); damage == nil {
				h.addGarbage(slot.Generation, slot.Delayed)
				h.addGarbage(slot.Generation, slot.Due)
			} else if trash, damage := fsformat.DecodeTrash(o.Data); damage == nil {
				h.addGarbage(trash.Generation, trash.Garbage)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *heldSpace) addGarbage(generation fsformat.Generation, g fsformat.Garbage) {
	h.blocks.add(generation, g.Blocks...)
	h.pages.add(generation, g.Pages...)
	for _, ino := range g.Inodes {
		if h.files[ino.Page()] == nil {
			h.files[ino.Page()] = garbage[fsformat.Ino]{}
		}
		h.files[ino.Page()].add(generation, ino)
	}
}

// addContent records the blocks and map pages that rows refer to.
func (h *heldSpace) addContent(generation fsformat.Generation, rows []fsformat.Row) {
	for _, row := range rows {
		switch row.Kind() {
		case fsformat.StripeRow:
			for _, e := range fsformat.DecodeExtents(row.Value) {
				h.blocks.add(generation, e.Block)
			}
		case fsformat.MapRow:
			h.pages.add(generation, fsformat.DecodeMapRef(row.Value).Page())
		}
	}
}

// expandFiles records the content of the deleted files.
func (h *heldSpace) expandFiles(ctx context.Context) error {
	for len(h.files) > 0 {
		files := h.files
		h.files = map[fsformat.PageID]garbage[fsformat.Ino]{}
		err := h.readPages(ctx, maps.Keys(files), func(p *fsformat.Page, _ int64) {
			for ino, generation := range files[p.ID] {
				if p.HasMoved(ino) {
					h.files[ino.OwnPage()] = garbage[fsformat.Ino]{ino: generation}
				}
				h.addContent(generation, p.WithPrefix(ino.RowPrefix()))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// countPages charges the unreachable pages and their children, and records the blocks of map pages.
func (h *heldSpace) countPages(ctx context.Context) error {
	for len(h.pages) > 0 {
		level := h.pages
		h.pages = garbage[fsformat.PageID]{}
		err := h.readPages(ctx, maps.Keys(level), func(p *fsformat.Page, size int64) {
			generation := level[p.ID]
			h.charge(size, generation, func(s *fsformat.Snapshot) bool {
				_, existed := p.KeyAt(s.Generation)
				return existed
			})
			for i := 0; i < fsformat.Fanout && p.IsSplit(); i++ {
				h.pages.add(generation, p.ID.Child(i))
			}
			if p.ID.Kind == fsformat.MapPage {
				h.addContent(generation, p.Rows)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readPages calls the each function for one page at a time. It skips missing and damaged pages.
func (h *heldSpace) readPages(ctx context.Context, ids iter.Seq[fsformat.PageID], each func(p *fsformat.Page, size int64)) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(parallelPages)
	var mu sync.Mutex
	for id := range ids {
		eg.Go(func() error {
			data, _, err := fscopy.Get(ctx, h.session, foci.Name{Bucket: h.bucket, Key: id.Key()})
			if err != nil && !fscopy.IsDamage(err) && foci.KindOf(err) != foci.Gone {
				return err
			}
			if p, damage := fsformat.DecodePage(id, data); damage == nil {
				mu.Lock()
				defer mu.Unlock()
				each(&p, int64(len(data)))
			}
			return nil
		})
	}
	return eg.Wait()
}

// countBlocks lists the bucket to get the sizes of the unreachable blocks. The listing skips ahead over the other
// blocks.
func (h *heldSpace) countBlocks(ctx context.Context) error {
	var keys []string
	for b := range h.blocks {
		keys = append(keys, b.Key())
	}
	slices.Sort(keys)
	return ListSkipping(ctx, h.session, h.bucket, fsformat.BlockPrefix, func(item client.Item) (skipTo string, more bool) {
		b, _ := fsformat.ParseBlockKey(item.Key)
		if _, isTrash := h.blocks[b]; isTrash {
			h.trash += item.Size
		}
		h.charge(item.Size, h.blocks[b], func(s *fsformat.Snapshot) bool { return s.Follows(b) })
		for len(keys) > 0 && keys[0] <= item.Key {
			keys = keys[1:]
		}
		if len(keys) == 0 {
			return "", false
		}
		return keys[0][:len(keys[0])-1], true
	})
}

func (h *heldSpace) countSavedPages(ctx context.Context) error {
	for item, err := range h.session.List(ctx, h.bucket, client.ListOptions{Prefix: fsformat.SavedPrefix}) {
		if err != nil {
			return err
		}
		if span, ok := fsformat.ParseSpanKey(fsformat.SavedPrefix, item.Key); ok {
			h.charge(item.Size, span.To, func(s *fsformat.Snapshot) bool { return span.Contains(s.Generation) })
		}
	}
	return nil
}

// ListSkipping calls the each function for every object with a prefix, until the function returns false. It may leave
// out the keys up to skipTo.
func ListSkipping(ctx context.Context, s *client.Session, bucket, prefix string, each func(client.Item) (skipTo string, more bool)) error {
	const batch = 1000
	for after, listed := "", batch; listed == batch; {
		listed = 0
		for item, err := range s.List(ctx, bucket, client.ListOptions{Prefix: prefix, After: after, Limit: batch}) {
			if err != nil {
				return err
			}
			skipTo, more := each(item)
			if !more {
				return nil
			}
			after, listed = max(item.Key, skipTo), listed+1
		}
	}
	return nil
}
