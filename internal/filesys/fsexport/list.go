package fsexport

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
)

const (
	// MaxItems is the largest number of items in a page.
	MaxItems = 1000
	// maxWork ends a page early if few of the names yield an item. Each name counts as one unit of work, plus visitCost
	// units if the name needs its own requests.
	maxWork, visitCost = 50_000, 10
	// pagesPerCall is how many inode pages a listing reads at a time.
	pagesPerCall = 16
	// afterAll is a byte that UTF-8 does not use. A prefix followed by afterAll therefore sorts after every key with
	// that prefix.
	afterAll = "\xff"
)

// ListOptions select the items of a page. The fields have the same meaning as for an ordinary bucket.
type ListOptions struct {
	Prefix, Delimiter string
	// After starts the page after this key. If After is a common prefix, all of its keys are skipped.
	After string
	// Limit is the largest number of items. Zero and values above [MaxItems] select MaxItems.
	Limit int
}

// Item is a file or a common prefix.
type Item struct {
	Info
	// Prefix reports that Key is a common prefix. The other fields are then zero. A directory that the user may list yields
	// its common prefix even if it has no files.
	Prefix bool
}

// Page is a part of a listing.
type Page struct {
	Items []Item
	// Next is the value of After for the next page, or "" on the last page. A page may have fewer items than the limit, or
	// none, and still not be the last.
	Next string
}

// List returns files in the order of their keys. It leaves out the files that the user may not read, and the directories that
// the user may not list. List fails with Denied if it needs the names in the export's own directory and may not read them.
func (p *Pool) List(ctx context.Context, spec client.Export, o ListOptions) (Page, error) {
	if o.Limit <= 0 || o.Limit > MaxItems {
		o.Limit = MaxItems
	}
	var l *lister
	err := p.use(ctx, spec.FileSystem, func(fs *fileSystem) error {
		l = &lister{export: export{spec, fs}, ListOptions: o, dirs: p.dirs, began: time.Now(), position: o.After}
		return l.run(ctx)
	})
	if err != nil {
		return Page{}, err
	}
	return l.page, nil
}

// errPageFull ends the walk of a lister.
var errPageFull = errors.New("the page is full")

// lister walks a tree for one page. A directory sorts as its name with a slash, so a depth-first walk finds the keys in order.
type lister struct {
	export
	ListOptions
	dirs  *dirCache
	began time.Time

	page     Page
	position string // position is the key up to which the walk is complete.
	work     int
}

func (l *lister) run(ctx context.Context) error {
	if l.After != "" && l.commonPrefix(l.After) == l.After {
		l.position += afterAll
	}
	at, err := l.root(ctx)
	if err != nil {
		return err
	}
	base := l.Prefix[:strings.LastIndexByte(l.Prefix, '/')+1]
	if !at.searchable || base == "" && !at.readable {
		return errDenied
	}
	if base != "" {
		at, err = l.descend(ctx, at, base)
	}
	if err == nil && at.isListable() {
		err = l.walk(ctx, at, base)
	}
	if err == errPageFull || err == errNoFile || err == errDenied {
		return nil
	}
	return err
}

// descend finds the directory whose keys start with base.
func (l *lister) descend(ctx context.Context, at node, base string) (node, error) {
	names, ok := splitKey(strings.TrimSuffix(base, "/"))
	if !ok || foci.ValidateKey(base) != nil {
		return node{}, errNoFile
	}
	return l.resolve(ctx, at, names...)
}

// commonPrefix returns a key up to the first delimiter after the prefix, or "" if there is no such delimiter.
func (l *lister) commonPrefix(key string) string {
	rest, ok := strings.CutPrefix(key, l.Prefix)
	at := strings.Index(rest, l.Delimiter)
	if !ok || l.Delimiter == "" || at < 0 {
		return ""
	}
	return key[:len(l.Prefix)+at+len(l.Delimiter)]
}

// walk lists a directory whose keys start with base.
func (l *lister) walk(ctx context.Context, dir node, base string) error {
	for last := ""; ; {
		batch, err := l.nextBatch(ctx, &dir, base, last)
		if isGone(err) {
			return nil
		}
		if err != nil || len(batch) == 0 {
			return err
		}
		nodes, err := l.readNodes(ctx, batch)
		if err != nil {
			return err
		}
		for i := range batch {
			if err := l.visit(ctx, dir, base+batch[i].key, &batch[i], nodes[i]); err != nil {
				return err
			}
		}
		last = batch[len(batch)-1].key
	}
}

// isPassed reports whether the walk is already past an entry. For a directory, the walk must be past all keys below it.
func (l *lister) isPassed(key string) bool {
	if strings.HasSuffix(key, "/") {
		key += afterAll
	}
	return key <= l.position
}

// nextBatch returns the directory entries that follow the last argument. A batch ends at the first directory that the
// walk may have to enter, because that directory may yield any number of items. It also ends at the first file that has
// a common prefix, because the walk may then skip the entries after that file.
func (l *lister) nextBatch(ctx context.Context, dir *node, base, last string) ([]entry, error) {
	x, err := l.dirs.load(ctx, l.fs, dir, l.began)
	if err != nil {
		return nil, err
	}
	first := sort.Search(len(x.entries), func(i int) bool {
		key := base + x.entries[i].key
		return x.entries[i].key > last && key >= l.Prefix && !l.isPassed(key)
	})
	var batch []entry // The batch is a copy, so that the walk keeps no index in memory.
	for _, e := range x.entries[first:] {
		key := base + e.key
		if !strings.HasPrefix(key, l.Prefix) || len(batch) > max(l.Limit-len(l.page.Items), pagesPerCall) {
			break
		}
		batch = append(batch, e)
		if common := l.commonPrefix(key); e.isDir() && common != key || !e.isDir() && common != "" {
			break
		}
	}
	return batch, nil
}

// readNodes reads the inodes of entries, with one request for each of their pages. The node of a deleted inode is zero.
func (l *lister) readNodes(ctx context.Context, batch []entry) ([]node, error) {
	nodes := make([]node, len(batch))
	todo := make([]int, len(batch))
	for i := range todo {
		todo[i] = i
	}
	slices.SortFunc(todo, func(a, b int) int { return cmp.Compare(batch[a].ino, batch[b].ino) })
	for len(todo) > 0 {
		var pages []mount.DirEntry // pages holds one representative inode for each page.
		n := 0
		for ; n < len(todo) && len(pages) < pagesPerCall; n++ {
			if ino := batch[todo[n]].ino; n == 0 || ino.Page() != pages[len(pages)-1].Ino.Page() {
				pages = append(pages, mount.DirEntry{Ino: ino})
			}
		}
		rest := todo[:n]
		err := l.fs.do(ctx, len(pages), func(c *mount.Call) error {
			c.Prefetch(pages)
			pages = nil
			for ; len(rest) > 0; rest = rest[1:] {
				a, err := c.GetAttr(batch[rest[0]].ino)
				if err != nil && !isGone(err) {
					return err
				}
				if err == nil && a.Nlink > 0 {
					nodes[rest[0]] = l.nodeOf(&a)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		todo = todo[n:]
	}
	return nodes, nil
}

// visit adds the items of one entry. n is the entry's result from readNodes.
func (l *lister) visit(ctx context.Context, dir node, key string, e *entry, n node) (err error) {
	if l.isPassed(key) {
		return nil
	}
	if next := strings.TrimSuffix(l.position, afterAll); l.work >= maxWork && next > l.After {
		l.page.Next = next
		return errPageFull
	}
	l.work++
	if len(key) > foci.MaxKeyLen {
		l.pass(key)
		return nil
	}
	if n.fileType == 0 { // The name may now refer to another file.
		n, err = l.resolve(ctx, dir, e.name())
		l.work += visitCost
	}
	switch {
	case err == errNoFile || err == errDenied:
	case err != nil:
		return err
	case e.isDir() && n.isListable():
		return l.visitDir(ctx, n, key)
	case !e.isDir() && n.isFile() && n.readable:
		return l.add(key, &n)
	}
	l.pass(key)
	return nil
}

func (l *lister) visitDir(ctx context.Context, dir node, key string) error {
	// If the page starts inside the directory, return the directory's common prefix only if the walk finds a later file
	// there.
	if l.commonPrefix(key) != "" && key > l.After {
		return l.add(key, nil)
	}
	l.work += visitCost
	l.pass(key)
	return l.walk(ctx, dir, key)
}

// pass records that the walk has found no item up to a key.
func (l *lister) pass(key string) {
	if l.commonPrefix(key) != key { // If the next page started after a common prefix, the page would skip all keys with that prefix.
		l.position = max(l.position, key)
	}
}

// add adds a file or its common prefix to the page. The node may be nil if the key has a common prefix.
func (l *lister) add(key string, n *node) error {
	if len(l.page.Items) == l.Limit {
		l.page.Next = l.page.Items[l.Limit-1].Key
		return errPageFull
	}
	if common := l.commonPrefix(key); common != "" {
		l.page.Items = append(l.page.Items, Item{Info: Info{Key: common}, Prefix: true})
		l.position = common + afterAll
		return nil
	}
	l.page.Items = append(l.page.Items, Item{Info: l.infoOf(key, n)})
	l.position = key
	return nil
}
