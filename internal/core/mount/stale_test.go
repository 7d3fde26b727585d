package mount

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// browse makes the calls of a program that lists the root, misses a name and reads the file f. It returns the
// attributes of that file.
func browse(c *Call) (a Attr, err error) {
	c.CurrentNames()
	if _, err = c.Lookup(fsformat.Root, "missing"); err != ENOENT {
		return a, err
	}
	if a, err = c.Lookup(fsformat.Root, "f"); err != nil {
		return a, err
	}
	if _, _, err = c.Open(fsformat.Root, nil); err != nil {
		return a, err
	}
	if _, err = c.ReadDir(fsformat.Root, 0, 10); err != nil {
		return a, err
	}
	f, _, err := c.Open(a.Ino, []Link{{fsformat.Root, "f", a.Ino}})
	if err == nil {
		_, _, err = c.Read(f, 0, make([]byte, 100))
	}
	return a, err
}

// browseCached runs browse once. It fails with ErrWait if a request is necessary.
func (h *host) browseCached() (a Attr, err error) {
	err = h.try(0, func(c *Call) (err error) {
		a, err = browse(c)
		return err
	})
	return a, err
}

// withCheapOpens runs a test with each kind of mount that opens files from its cache. The mount has read the file f.
func withCheapOpens(t *testing.T, test func(t *testing.T, w *world, reader *host)) {
	for _, kind := range []string{"snapshot", "stale"} {
		t.Run(kind, func(t *testing.T) {
			w := newWorld(t)
			w.store("f", oneBlock)
			cfg := Config{MaxStale: time.Hour}
			if kind == "snapshot" {
				cfg = Config{Snapshot: w.mount().takeSnapshot("s"), AttrTimeout: time.Hour}
			}
			reader := w.mountWith(cfg)
			reader.expect("f", oneBlock, nil)
			test(t, w, reader)
		})
	}
}

func TestCachedFileNeedsNoRequest(t *testing.T) {
	withCheapOpens(t, func(t *testing.T, w *world, reader *host) {
		for range 50 {
			w.run(w.super.TTL / 10)
			a, err := reader.browseCached()
			check(t, "the calls", err, nil)
			check(t, "the kernel may cache the name", a.NameValid > 0, true)
		}
	})
}

func TestAccessEndsWithinTwoTTLs(t *testing.T) {
	for status, want := range map[Status]error{Denied: EACCES, Unavailable: ErrWait} {
		withCheapOpens(t, func(t *testing.T, w *world, reader *host) {
			reader.refuse = func(Request) Status { return status }
			for end := w.now + 2*w.super.TTL; w.now < end; w.run(step) {
				if a, err := reader.browseCached(); err == nil && w.now+max(a.Valid, a.NameValid) > end {
					t.Fatalf("at %v, the kernel may cache a result for %v", w.now, a.Valid)
				}
			}
			if _, err := reader.browseCached(); err == nil {
				t.Fatal("the mount still serves its cache")
			}
			w.run(w.super.TTL / 5)
			_, err := reader.browseCached()
			check(t, "the calls", err, want)
			reader.refuse = nil
			w.run(w.super.TTL)
			reader.expect("f", oneBlock, nil)
		})
	}
}

func TestStalenessIncludesTheKernelsCache(t *testing.T) {
	const bound = 1500 * time.Millisecond
	w := newWorld(t)
	w.store("f", oneBlock)
	reader, writer := w.mountWith(Config{MaxStale: bound}), w.mount()
	reader.expect("f", oneBlock, nil)
	end := w.now + bound
	f, _ := writer.open("f")
	writer.must(writing(f, AtEnd, "!"))
	writer.must(syncing(writer.create("g", "new")))
	reader.expect("g", "", ENOENT)
	for ; w.now < end; w.run(step) {
		a, _ := result(reader, browse)
		if valid := max(a.Valid, a.NameValid); a.Size == int64(len(oneBlock)) && valid > max(end-w.now, 0) {
			t.Fatalf("at %v, the kernel may cache the old size for %v", w.now, a.Valid)
		}
	}
	w.run(bound)
	reader.expect("f", oneBlock+"!", nil)
	reader.expect("g", "new", nil)
}

func TestFreshOverridesTheStaleness(t *testing.T) {
	w := newWorld(t)
	w.store("f", oneBlock)
	reader := w.mountWith(Config{MaxStale: time.Hour})
	reader.expect("f", oneBlock, nil)
	w.store("g", "")
	reader.must(func(c *Call) error {
		c.Fresh()
		_, err := c.Lookup(fsformat.Root, "g")
		return err
	})
}

func TestSnapshotNamesAreCachedAndCurrent(t *testing.T) {
	w := newWorld(t)
	w.super.TTL = 4 * time.Second
	admin, reader := w.mount(), w.mountWith(Config{ReadOnly: true})
	var found fsformat.Generation
	find := func(c *Call) (err error) {
		found, err = c.NamedSnapshot("s")
		return err
	}
	for range 2 {
		g := admin.takeSnapshot("s")
		reader.must(find)
		check(t, "the generation", found, g)
		reader.hold = func(r Request) bool { return strings.HasPrefix(r.Key, fsformat.CatalogKey) }
		reader.must(find)
		reader.hold = nil
		admin.must(func(c *Call) error { return c.RemoveSnapshot(g) })
		check[error](t, "after the removal", reader.do(find), ENOENT)
	}
}
