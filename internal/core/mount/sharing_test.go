package mount

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// newSharedWorld returns a world with the default TTL, in which a tree lease lasts for ten requests.
func newSharedWorld(t testing.TB, format2 bool) *world {
	w := newWorld(t)
	w.super.TTL, w.super.Format2 = 10*time.Second, format2
	for _, o := range Format(w.super, 0o755, 0, 0) {
		w.put(o.Key, o.Data)
	}
	return w
}

var cachingConfig = Config{AttrTimeout: time.Hour}

// readsToOpen opens a path as the kernel does, and returns the number of reads of pages and of the tree object.
func (h *host) readsToOpen(names []string) (reads int) {
	h.hold = func(r Request) bool {
		if r.Kind == Get && (r.Key == fsformat.TreeKey || strings.HasPrefix(r.Key, fsformat.PagePrefix)) {
			reads++
		}
		return false
	}
	defer func() { h.hold = nil }()
	var cached []Link
	ino := fsformat.Root
	for _, name := range names {
		a, err := result(h, func(c *Call) (Attr, error) { c.CurrentNames(); return c.Lookup(ino, name) })
		check(h.w.t, "the lookup of "+name, err, nil)
		if a.NameValid > 0 {
			cached = append(cached, Link{ino, name, a.Ino})
		}
		ino = a.Ino
	}
	h.must(func(c *Call) error { _, _, err := c.Open(ino, cached); return err })
	return reads
}

func TestReadsToOpenDeepFile(t *testing.T) {
	for _, test := range []struct {
		format2, alone bool
		want           int
	}{{false, false, 10}, {false, true, 10}, {true, false, 2}, {true, true, 1}} {
		w := newSharedWorld(t, test.format2)
		a, b, dir := w.mount(), w.mountWith(cachingConfig), fsformat.Root
		path := strings.Split("abcdefghi", "")
		for _, name := range path[:8] {
			dir = a.mkdir(dir, name)
		}
		a.must(func(c *Call) error { _, err := c.Create(dir, path[8], NewNode{Mode: fsformat.ModeRegular}); return err })
		if test.alone {
			a.must((*Call).Shutdown)
		}
		w.run(2 * time.Second)
		var reads []int
		for range 10 {
			reads = append(reads, b.readsToOpen(path))
		}
		slices.Sort(reads)
		check(t, fmt.Sprintf("%+v: the median of %v", test, reads), reads[5], test.want)
	}
}

func TestTreeLeaseHidesNoRemoval(t *testing.T) {
	for _, pause := range []time.Duration{0, 20 * time.Second} {
		for _, damaged := range []bool{false, true} {
			w := newSharedWorld(t, true)
			a, b := w.mount(), w.mountWith(cachingConfig)
			dir := a.mkdir(fsformat.Root, "d")
			w.run(2 * time.Second)
			b.readsToOpen([]string{"d"})
			if b.readsToOpen([]string{"d"}); damaged {
				w.put(fsformat.TreeKey, []byte("damaged"))
			}
			a.must(func(c *Call) error { return c.Rmdir(fsformat.Root, "d") })
			w.run(pause)
			check[error](t, "the old path", b.do(func(c *Call) error { return c.CheckPath([]Link{{fsformat.Root, "d", dir}}) }), ESTALE)
		}
	}
}

func TestTreeLeaseReturnsAfterCrash(t *testing.T) {
	w := newSharedWorld(t, true)
	a, b, _ := w.mount(), w.mountWith(cachingConfig), w.mount()
	a.mkdir(a.mkdir(a.mkdir(fsformat.Root, "a"), "b"), "c")
	a.mkdir(fsformat.Root, "d")
	a.must(func(c *Call) error { return c.Rmdir(fsformat.Root, "d") })
	a.must(syncing(nil))
	a.paused = true
	reads := 0
	for range 4 {
		w.run(time.Second)
		reads = b.readsToOpen([]string{"a", "b", "c"})
	}
	check(t, "the reads of the tree object and of the last page", reads, 2)
}

// syncedWrites lets three mounts each write and sync one file for three seconds, and counts the writes.
func syncedWrites(w *world, cfg Config, together bool) (writes int) {
	type writer struct {
		*host
		file  *Handle
		call  *Call
		steps int
	}
	var writers []*writer
	for range 3 {
		writers = append(writers, &writer{host: w.mountWith(cfg)})
	}
	for i, creator := range writers {
		if together {
			creator = writers[0]
		}
		creator.must(releasing(creator.create(fmt.Sprint(i), "old")))
	}
	for i, wr := range writers {
		var err error
		wr.file, err = wr.open(fmt.Sprint(i))
		check(w.t, "open", err, nil)
		wr.call = wr.Begin()
	}
	for end := w.now + 3*time.Second; w.now < end; w.run(step) {
		for _, wr := range writers {
			attempts := []func(*Call) error{writing(wr.file, 0, "new"), syncing(wr.file)}
			for ; attempts[wr.steps%2](wr.call) == nil; wr.steps++ {
				wr.call.End()
				wr.call = wr.Begin()
			}
		}
	}
	for _, wr := range writers {
		wr.call.End()
		wr.must(releasing(wr.file))
		writes += wr.steps / 2
	}
	return writes
}

func (w *world) ownPages() (n int) {
	for _, key := range w.keys(fsformat.PagePrefix) {
		if id, _ := fsformat.ParsePageKey(key); id.IsOwnPage() {
			n++
		}
	}
	return n
}

func TestWritersOfOnePageSeparate(t *testing.T) {
	w := newSharedWorld(t, true)
	apart, together := syncedWrites(newSharedWorld(t, true), Config{}, false), syncedWrites(w, Config{}, true)
	if together < apart*8/10 {
		t.Errorf("%d writes to files that were created together, and %d to other files", together, apart)
	}
	h, reader := w.mount(), w.mountWith(Config{ReadOnly: true})
	for _, name := range []string{"0", "1", "2"} {
		reader.expect(name, "new", nil)
		h.expect(name, "new", nil)
		h.must(unlinking(name))
	}
	check(t, "the files that have moved", w.ownPages(), 2)
	h.must(func(c *Call) error { return c.Reclaim(true) })
	check(t, "the remaining inode pages", len(w.keys(fsformat.PagePrefix+"i")), 0)
}

func TestFormat1KeepsFilesTogether(t *testing.T) {
	w := newSharedWorld(t, false)
	syncedWrites(w, Config{}, true)
	w.run(20 * time.Second)
	check(t, "the objects of format 2", w.ownPages()+len(w.keys(fsformat.TreeKey)), 0)
}

// A suspended virtual machine wakes up with a name lease that has expired for all other hosts.
func TestStoppedClockDoesNotBreakTheTreeLease(t *testing.T) {
	w := newWorld(t)
	sleeper := w.mount()
	sleeper.must((*Call).Upgrade)
	sleeper.mkdir(fsformat.Root, "dir")
	other := w.mountWith(Config{AttrTimeout: time.Minute})
	lookup := func(c *Call) error {
		c.CurrentNames()
		_, err := c.Lookup(fsformat.Root, "dir")
		return err
	}
	for range 3 {
		w.run(w.super.TTL)
		other.must(func(c *Call) error { c.Fresh(); return lookup(c) })
		other.must(lookup)
	}
	sleeper.nameLease.aloneUntil = w.now + time.Second
	sleeper.must(func(c *Call) error { return c.Rmdir(fsformat.Root, "dir") })
	check[error](t, "the lookup after the removal", other.do(lookup), ENOENT)
}
