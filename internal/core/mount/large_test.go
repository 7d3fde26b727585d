package mount

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// The root of a crowded world has small files whose pages take several times the memory of smallCache.
const (
	crowdPages = 40
	crowdFiles = crowdPages * 16
	inodePages = fsformat.PagePrefix + "i/"
)

var smallCache = Config{CacheBytes: 400 << 10, AttrTimeout: time.Second, IdleRelease: 200 * time.Millisecond, CheckpointInterval: time.Second}

func crowdContent(name string) string { return strings.Repeat(name, 500) }

func crowdedWorld(t *testing.T, format2 bool) *world {
	w := newWorld(t)
	w.super.Geometry, w.super.Format2 = fsformat.DefaultGeometry, format2
	w.super.PageInodes, w.super.PageEntries = crowdFiles/crowdPages, 128
	for _, o := range Format(w.super, 0o755, 0, 0) {
		w.put(o.Key, o.Data)
	}
	h := w.mount()
	for i := range crowdFiles {
		name := fmt.Sprintf("%04d", i)
		h.must(releasing(h.create(name, crowdContent(name))))
	}
	h.must((*Call).Shutdown)
	return w
}

// traffic counts the requests for a key prefix, and how many of them transfer an object.
type traffic struct{ requests, reads, writes int }

func (h *host) watchTraffic(prefix string) *traffic {
	var n traffic
	h.hold = func(r Request) bool {
		if o := h.w.objects[r.Key]; strings.HasPrefix(r.Key, prefix) {
			if n.requests++; r.Kind == Get && o.data != nil && o.version != r.Version {
				n.reads++
			} else if r.Data != nil {
				n.writes++
			}
		}
		return false
	}
	return &n
}

func (h *host) listRoot() (all []DirEntry) {
	for after := uint64(0); ; after = all[len(all)-1].Offset {
		entries, err := result(h, func(c *Call) ([]DirEntry, error) { return c.ReadDir(fsformat.Root, after, 100) })
		if check(h.w.t, "listing", err, nil); len(entries) == 0 {
			return all
		}
		all = append(all, entries...)
	}
}

// longListing looks up each name in the root, and returns the total size.
func (h *host) longListing() (size int64) {
	for _, e := range h.listRoot() {
		a, err := result(h, func(c *Call) (Attr, error) { return c.Lookup(fsformat.Root, e.Name) })
		check(h.w.t, "lookup", err, nil)
		size += a.Size
	}
	return size
}

func (h *host) expectCrowd(entries []DirEntry) {
	for _, e := range inCreationOrder(entries) {
		h.expect(e.Name, crowdContent(e.Name)[:1024], nil)
	}
}

func inCreationOrder(entries []DirEntry) []DirEntry {
	return slices.SortedFunc(slices.Values(entries), func(a, b DirEntry) int { return cmp.Compare(a.Ino, b.Ino) })
}

func checkAtMost(t *testing.T, what string, got, limit int) {
	t.Helper()
	if got > limit {
		t.Errorf("%s: got %d, want at most %d", what, got, limit)
	}
}

// keepSnapshot takes a snapshot that outlives its mount.
func (w *world) keepSnapshot() fsformat.Generation {
	h := w.mount()
	kept := h.takeSnapshot("kept")
	h.must((*Call).Shutdown)
	return kept
}

func TestLongListingReadsEachPageOnce(t *testing.T) {
	for _, kind := range []string{"format 1", "format 2", "read-only", "snapshot"} {
		t.Run(kind, func(t *testing.T) {
			w, cfg := crowdedWorld(t, kind != "format 1"), smallCache
			if cfg.ReadOnly = kind == "read-only"; kind == "snapshot" {
				cfg.Snapshot = w.keepSnapshot()
			}
			h := w.mountWith(cfg)
			n := h.watchTraffic(inodePages)
			check(t, "total size", h.longListing(), crowdFiles*2000)
			check(t, "pages read", n.reads, crowdPages)
			checkAtMost(t, "cached bytes", int(h.Stats().CacheBytes), int(cfg.CacheBytes))

			n = h.watchTraffic(inodePages)
			h.expectCrowd(h.listRoot())
			checkAtMost(t, "pages read for the content", n.reads, crowdPages)
		})
	}
}

func TestExpiredPagesAreRevalidatedTogether(t *testing.T) {
	w := crowdedWorld(t, false)
	a, b := w.mountWith(smallCache), w.mount()
	size := a.longListing()
	f, _ := b.open("0100")
	b.must(writing(f, AtEnd, "x"))
	w.run(2 * smallCache.AttrTimeout)
	n := a.watchTraffic(inodePages)
	check(t, "total size with the other mount's write", a.longListing(), size+1)
	checkAtMost(t, "requests", n.requests, crowdPages/3)

	w.run(2 * smallCache.AttrTimeout)
	a.hold = func(r Request) bool { return r.Kind == List }
	check(t, "total size while listings hang", a.longListing(), size+1)
}

func TestOnlyLookupsMakeALargeListingLoadInodes(t *testing.T) {
	h := crowdedWorld(t, false).mountWith(smallCache)
	for range 2 {
		h.must(func(c *Call) error { _, _, err := c.Open(fsformat.Root, nil); return err })
		h.listRoot()
		check(t, "after a plain listing", h.Begin().ExpectsLookups(fsformat.Root), false)
		h.longListing()
		check(t, "after a long listing", h.Begin().ExpectsLookups(fsformat.Root), true)
	}
}

func TestRemovingAllFilesWritesEachPageTwice(t *testing.T) {
	for i := range 4 {
		format2, sorted := i&1 != 0, i&2 != 0
		t.Run(fmt.Sprintf("format2=%v,sorted=%v", format2, sorted), func(t *testing.T) {
			w := crowdedWorld(t, format2)
			h := w.mountWith(smallCache)
			entries, reads := h.listRoot(), 2*crowdPages
			if sorted {
				entries, reads = inCreationOrder(entries), crowdPages
			}
			n := h.watchTraffic(inodePages)
			for _, e := range entries {
				h.must(unlinking(e.Name))
				w.run(step)
			}
			w.run(3 * w.super.Grace)
			check(t, "inode pages and trash left", len(w.keys(inodePages))+len(w.keys(fsformat.TrashPrefix)), 0)
			checkAtMost(t, "pages read", n.reads, reads)
			checkAtMost(t, "pages written", n.writes, 2*crowdPages)

			h = w.mountWith(smallCache)
			n = h.watchTraffic(fsformat.PagePrefix)
			check(t, "entries", len(h.listRoot()), 0)
			checkAtMost(t, "requests to list the emptied directory", n.requests, 2)
		})
	}
}

func TestLeasedPagesKeepTheContentThatTheyShed(t *testing.T) {
	testmain.Slow(t)
	for name, next := range map[string]func(*host, []DirEntry){
		"unmount": func(h *host, _ []DirEntry) { h.must((*Call).Shutdown) },
		"crash":   func(h *host, _ []DirEntry) { h.must(syncing(nil)); h.paused = true },
		"read":    (*host).expectCrowd,
		"write": func(h *host, kept []DirEntry) {
			for _, e := range kept {
				f, _ := h.open(e.Name)
				h.must(writing(f, AtEnd, "x"))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := crowdedWorld(t, true)
			h := w.mountWith(smallCache)
			entries := h.listRoot()
			for _, e := range entries[:crowdFiles/2] {
				h.must(unlinking(e.Name))
			}
			check(t, "a leased page has shed content", slices.ContainsFunc(h.leases.pages, func(p *page) bool { return p.shed != nil }), true)
			next(h, entries[crowdFiles/2:])
			w.mount().expectCrowd(entries[crowdFiles/2:])
		})
	}
}

func TestSnapshotKeepsThePagesOfRemovedFiles(t *testing.T) {
	w := crowdedWorld(t, true)
	snapshot, h := w.keepSnapshot(), w.mountWith(smallCache)
	entries := h.listRoot()
	for _, e := range entries {
		h.must(unlinking(e.Name))
	}
	w.run(3 * w.super.Grace)
	w.mountWith(Config{Snapshot: snapshot}).expectCrowd(entries)
}

func TestJanitorDoesNotDeleteAPageThatWasJustLeased(t *testing.T) {
	w := newWorld(t)
	a, b := w.mountWith(smallCache), w.mount()
	a.must(releasing(a.create("f", "old")))
	f, _ := b.open("f")
	a.must(unlinking("f"))
	a.hold = func(r Request) bool { return r.Kind == Remove && strings.HasPrefix(r.Key, inodePages) }
	w.run(2 * w.super.Grace)
	b.must(writing(f, 0, "too long to be inline"))
	a.hold = nil
	w.run(6 * w.super.Grace)
	check(t, "lost sessions", b.Stats().SessionsLost, 0)
	check(t, "pages and blocks left", len(w.keys(inodePages))+len(w.keys(fsformat.BlockPrefix)), 0)
}

func TestShedContentComesFromLocalCopies(t *testing.T) {
	w := crowdedWorld(t, true)
	cfg := smallCache
	cfg.Snapshot, cfg.LocalPages = w.keepSnapshot(), true
	h := w.mountWith(cfg)
	h.longListing()
	gets, local := 0, 0
	h.hold = func(r Request) bool {
		if r.Kind == GetLocal {
			local++
		} else if strings.HasPrefix(r.Key, inodePages) {
			gets++
		}
		return false
	}
	h.expectCrowd(h.listRoot())
	if gets > 0 || local < crowdPages/2 {
		t.Errorf("the mount read %d pages from the cluster and %d from its host", gets, local)
	}
}
