package fsexport

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// A directory's entries are distributed over pages by the hashes of their names, so finding even the first key of a
// listing needs all pages. A pool therefore caches a sorted index of each directory that it has listed:
//
//  1. Every change of a directory changes the stamp of its inode. While the stamp stays the same, the index is current.
//  2. Otherwise the pool gets the change tokens of all pages at once, and reads only the pages whose change tokens have changed.
//
// The stamp and the change tokens are read before the entries, so an index is at least as new as its stamp and change tokens.

const (
	// maxCachedBytes limits the memory of a pool's indexes, and maxIndexBytes limits the memory of one index.
	maxCachedBytes, maxIndexBytes = 128 << 20, 96 << 20
	// entryCost and pageCost estimate the memory of an entry besides its key, and of a page besides its entries.
	entryCost, pageCost = 48, 512
	// maxBuilds is how many multi-page directories a pool reads at a time. Each directory uses up to parallelPages
	// concurrent requests.
	maxBuilds, parallelPages = 2, 8
	// tokensTimeout limits the wait for the change tokens. Getting the tokens needs more nodes than reading the pages
	// does, and the index can be built without them.
	tokensTimeout = 5 * time.Second
)

// index holds the names of a directory in key order. It is immutable.
type index struct {
	version version
	began   time.Time // began is a time before all reads of the index.
	entries []entry
	leaves  map[fsformat.PageID]*leaf
	bytes   int
}

// entry is a name in an index.
type entry struct {
	key  string // key is the name, followed by a slash for a directory.
	ino  mount.Ino
	leaf *leaf
}

func (e *entry) isDir() bool  { return strings.HasSuffix(e.key, "/") }
func (e *entry) name() string { return strings.TrimSuffix(e.key, "/") }

func compareEntries(a, b entry) int { return strings.Compare(a.key, b.key) }

// leaf is a page that holds entries.
type leaf struct {
	token token
	bytes int
}

// token changes whenever its page does; see [mount.Call.JournaledPages]. The zero value means that the change token is unknown.
type token struct {
	object  foci.Version
	journal string
}

// dirCache holds the most recently used indexes.
type dirCache struct {
	builds *semaphore.Weighted

	mu      sync.Mutex // guards the fields below
	indexes *simplelru.LRU[dirID, *index]
	bytes   int
}

type dirID struct {
	fs  *fileSystem
	ino mount.Ino
}

func newDirCache() *dirCache {
	d := &dirCache{builds: semaphore.NewWeighted(maxBuilds)}
	// NewLRU fails only for a size that is not positive. The limit is in bytes, so add enforces it.
	d.indexes, _ = simplelru.NewLRU(math.MaxInt, func(_ dirID, x *index) { d.bytes -= x.bytes })
	return d
}

// get returns the cached index of a directory, or an empty index. It reports whether the index includes all changes
// that were made before the time in the since argument. The caller must have read dir after that time.
func (d *dirCache) get(fs *fileSystem, dir *node, since time.Time) (x *index, current bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if x, ok := d.indexes.Get(dirID{fs, dir.ino}); ok {
		return x, x.version == dir.version || x.began.After(since)
	}
	return new(index), false
}

func (d *dirCache) add(fs *fileSystem, x *index) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := dirID{fs, x.version.ino}
	d.indexes.Remove(id)
	d.indexes.Add(id, x)
	d.bytes += x.bytes
	for d.indexes.Len() > 1 && int64(d.bytes) > memory.Size(maxCachedBytes/8, maxCachedBytes) {
		d.indexes.RemoveOldest()
	}
}

// forget drops the indexes of a closed file system.
func (d *dirCache) forget(fs *fileSystem) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range d.indexes.Keys() {
		if id.fs == fs {
			d.indexes.Remove(id)
		}
	}
}

// load returns a current index, as get defines it.
func (d *dirCache) load(ctx context.Context, fs *fileSystem, dir *node, since time.Time) (*index, error) {
	if x, current := d.get(fs, dir, since); current {
		return x, nil
	}
	b := &builder{fs: fs, index: &index{version: dir.version, began: time.Now(), leaves: map[fsformat.PageID]*leaf{}}}
	if err := b.readPage(ctx, dir.ino.Page()); err != nil {
		return nil, err
	}
	old := new(index)
	if len(b.todo) > 0 {
		if d.builds.Acquire(ctx, 1) != nil {
			return nil, canceled(ctx)
		}
		defer d.builds.Release(1)
		var current bool
		if old, current = d.get(fs, dir, since); current {
			return old, nil
		}
		if err := b.readChildren(ctx, old); err != nil {
			return nil, err
		}
	}
	x := b.finish(old)
	d.add(fs, x)
	return x, nil
}

// builder reads a directory.
type builder struct {
	fs     *fileSystem
	tokens map[fsformat.PageID]token

	mu    sync.Mutex        // guards the fields below while pages are read in parallel
	index *index            // index has the entries that were read, in no order.
	todo  []fsformat.PageID // todo lists the children of the split pages that were read.
}

// readChildren reads the pages of a split directory, except for the unchanged leaves of an older index.
func (b *builder) readChildren(ctx context.Context, old *index) error {
	b.readTokens(ctx)
	for len(b.todo) > 0 {
		level := slices.DeleteFunc(b.todo, func(id fsformat.PageID) bool {
			l := old.leaves[id]
			if l == nil || l.token == (token{}) || l.token != b.tokens[id] {
				return false
			}
			b.index.leaves[id] = l
			b.index.bytes += l.bytes
			return true
		})
		b.todo = nil
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelPages)
		for _, id := range level {
			g.Go(func() error { return b.readPage(ctx, id) })
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// readTokens gets the change tokens of the directory's pages. If that fails, all pages count as changed.
func (b *builder) readTokens(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tokensTimeout)
	defer cancel()
	dir := b.index.version.ino
	var journaled map[fsformat.PageID]string
	err := b.fs.do(ctx, 1, func(c *mount.Call) (err error) {
		journaled, err = c.JournaledPages(dir)
		return err
	})
	if err != nil {
		return
	}
	const limit = maxIndexBytes / pageCost
	versions, err := b.fs.volume.DirVersions(ctx, dir, limit)
	if err != nil || len(versions) == limit {
		return
	}
	// A page that exists only in a journal gets no change token. The next checkpoint stores the page.
	b.tokens = make(map[fsformat.PageID]token, len(versions))
	for id, version := range versions {
		b.tokens[id] = token{version, journaled[id]}
	}
}

// readPage adds the entries of a page to the index, or its children to the pages to read.
func (b *builder) readPage(ctx context.Context, id fsformat.PageID) error {
	var names []mount.DirEntry
	var split bool
	err := b.fs.do(ctx, 1, func(c *mount.Call) (err error) {
		names, split, err = c.ReadDirPage(id)
		return err
	})
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if split {
		for i := range fsformat.Fanout {
			b.todo = append(b.todo, id.Child(i))
		}
		b.index.bytes += fsformat.Fanout * entryCost
	} else {
		b.addLeaf(id, names)
	}
	if b.index.bytes > maxIndexBytes {
		return unavailable("a directory has too many names to list them in order", "divide its files among subdirectories")
	}
	return nil
}

func (b *builder) addLeaf(id fsformat.PageID, names []mount.DirEntry) {
	x, l := b.index, &leaf{token: b.tokens[id], bytes: pageCost + len(b.tokens[id].journal)}
	for _, n := range names {
		if n.Name == snapshotsName || !utf8.ValidString(n.Name) {
			continue
		}
		switch n.Mode {
		case fsformat.ModeRegular:
			x.entries = append(x.entries, entry{strings.Clone(n.Name), n.Ino, l}) // The name points into the page.
		case fsformat.ModeDir:
			x.entries = append(x.entries, entry{n.Name + "/", n.Ino, l})
		default:
			continue
		}
		l.bytes += entryCost + len(n.Name)
	}
	x.leaves[id] = l
	x.bytes += l.bytes
}

// finish sorts the entries that were read, and merges them with those of the unchanged leaves.
func (b *builder) finish(old *index) *index {
	x, read := b.index, b.index.entries
	slices.SortFunc(read, compareEntries)
	unchanged := map[*leaf]bool{}
	for id, l := range old.leaves {
		unchanged[l] = x.leaves[id] == l
	}
	x.entries = make([]entry, 0, len(read)+len(old.entries))
	for _, e := range old.entries {
		if !unchanged[e.leaf] {
			continue
		}
		for len(read) > 0 && read[0].key < e.key {
			x.entries, read = append(x.entries, read[0]), read[1:]
		}
		x.entries = append(x.entries, e)
	}
	x.entries = append(x.entries, read...)
	if cap(x.entries) > len(x.entries)+len(x.entries)/8 {
		x.entries = slices.Clone(x.entries)
	}
	return x
}
