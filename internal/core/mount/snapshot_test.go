package mount

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// takeSnapshot upgrades the file system if necessary, and takes a snapshot.
func (h *host) takeSnapshot(name string) fsformat.Generation {
	h.w.t.Helper()
	h.must((*Call).Upgrade)
	r := SnapshotRequest{Name: name}
	if name == "" {
		r.Kind = Temporary
	}
	var s SnapshotResult
	h.must(func(c *Call) error { return c.CreateSnapshot(r, &s) })
	h.w.run(10 * step) // The mounts see the end of the freeze.
	return s.Generation
}

func (h *host) dropSnapshot(g fsformat.Generation) {
	h.w.t.Helper()
	h.must(func(c *Call) error { return c.RemoveSnapshot(g) })
	h.must((*Call).FreeSnapshots)
}

func (h *host) emptyAllTrash() { h.must(func(c *Call) error { return c.Reclaim(true) }) }

const oneBlock = "0123456789"

func TestSnapshotKeepsOnlyItsOwnBlocks(t *testing.T) {
	w := newWorld(t)
	h := w.mount()
	h.must(releasing(h.create("old", oneBlock)))
	g := h.takeSnapshot("s")
	h.must(releasing(h.create("new", oneBlock)))
	h.emptyAllTrash()
	check(t, "blocks of both files", len(w.keys(fsformat.BlockPrefix)), 2)

	h.must(unlinking("old"))
	h.must(unlinking("new"))
	h.emptyAllTrash()
	check(t, "blocks after the deletion", len(w.keys(fsformat.BlockPrefix)), 1)
	check(t, "trash objects", len(w.keys(fsformat.TrashPrefix)), 0)
	view := w.mountWith(Config{Snapshot: g})
	view.expect("old", oneBlock, nil)
	view.expect("new", "", ENOENT)

	h.dropSnapshot(g)
	for _, prefix := range []string{fsformat.BlockPrefix, fsformat.SavedPrefix, fsformat.HeldPrefix} {
		check(t, "objects in "+prefix, len(w.keys(prefix)), 0)
	}
	w.run(2 * w.super.TTL)
	view.expect("old", "", ESTALE)
}

func TestSnapshotDuringTheGracePeriodKeepsNoContent(t *testing.T) {
	w := newWorld(t)
	h := w.mount()
	h.must(releasing(h.create("f", strings.Repeat(oneBlock, 10))))
	first := h.takeSnapshot("first")
	h.must(unlinking("f"))
	h.takeSnapshot("second")
	h.emptyAllTrash()
	w.mountWith(Config{Snapshot: first}).expect("f", strings.Repeat(oneBlock, 10), nil)
	h.dropSnapshot(first)
	check(t, "blocks", len(w.keys(fsformat.BlockPrefix)), 0)
}

func TestPageIsSavedOnceForManySnapshots(t *testing.T) {
	w := newWorld(t)
	h := w.mount()
	f := h.create("f", "old")
	for i := range 24 {
		h.takeSnapshot(fmt.Sprint(i))
	}
	for _, content := range []string{"one", "two"} {
		h.must(writing(f, 0, content))
		h.emptyAllTrash()
	}
	check(t, "saved pages", h.Stats().PagesSaved, 1)
	w.mountWith(Config{Snapshot: 12}).expect("f", "old", nil)
}

func TestTemporarySnapshotEndsWithItsSession(t *testing.T) {
	w := newWorld(t)
	h, creator := w.mount(), w.mount()
	h.must(releasing(h.create("f", oneBlock)))
	creator.takeSnapshot("")
	h.must(unlinking("f"))
	h.emptyAllTrash()
	check(t, "blocks while the creator runs", len(w.keys(fsformat.BlockPrefix)), 1)
	creator.paused = true
	w.run(5 * w.super.TTL)
	check(t, "blocks after its death", len(w.keys(fsformat.BlockPrefix)), 0)
}

// The late session has its ID when the snapshot is taken, but is not listed yet.
func TestSnapshotDoesNotKeepBlocksOfALateSession(t *testing.T) {
	w := newWorld(t)
	creator := w.mount()
	late := &host{Machine: New(Config{Super: w.super, Nonce: 7}), w: w}
	t.Cleanup(late.Stop)
	late.hold = func(r Request) bool { return strings.HasPrefix(r.Key, fsformat.SessionPrefix) }
	w.hosts = append(w.hosts, late)
	w.run(100 * time.Millisecond)
	creator.takeSnapshot("s")
	late.hold = nil
	late.must(releasing(late.create("f", oneBlock)))
	late.emptyAllTrash()
	late.must(unlinking("f"))
	late.emptyAllTrash()
	check(t, "blocks", len(w.keys(fsformat.BlockPrefix)), 0)
}

func TestMissingCatalogIsNotAnEmptyCatalog(t *testing.T) {
	w := newWorld(t)
	h := w.mount()
	h.must(releasing(h.create("f", oneBlock)))
	g := h.takeSnapshot("s")
	catalog := w.objects[fsformat.CatalogKey].data
	w.put(fsformat.CatalogKey, nil)
	h.must(unlinking("f"))
	h.emptyAllTrash()
	_, err := result(h, (*Call).Catalog)
	check[error](t, "reading the catalog", err, EIO)
	w.put(fsformat.CatalogKey, catalog)
	w.mountWith(Config{Snapshot: g}).expect("f", oneBlock, nil)
}

func TestSavedPagesLeaveRoomToRemoveASnapshot(t *testing.T) {
	w := newWorld(t)
	h, admin := w.mount(), w.mount()
	const files = 2 * maxOverdraft / fsformat.MaxXattrs
	for i := range files {
		f := h.create(fmt.Sprint(i), "")
		h.must(func(c *Call) error { return c.SetXattr(f.Ino(), "user.a", make([]byte, fsformat.MaxXattrs-10), 0) })
		h.must(releasing(f))
	}
	g := admin.takeSnapshot("s")
	h.SetSpace(SpaceReport{Full: ENOSPC})
	deleted := 0
	for deleted < files && h.do(unlinking(fmt.Sprint(deleted))) == nil {
		deleted++
	}
	if deleted < files/3 || deleted > 2*files/3 {
		t.Fatalf("%d of %d files were deleted on full disks, want about half", deleted, files)
	}
	check[error](t, "the next deletion", h.do(unlinking(fmt.Sprint(deleted))), ENOSPC)
	admin.dropSnapshot(g)
	h.must(unlinking(fmt.Sprint(deleted)))
}

func TestUnlockNeedsNoSpaceForASavedPage(t *testing.T) {
	h := newWorld(t).mount()
	f := h.create("f", "")
	setLock := func(l Lock) func(*Call) error {
		return func(c *Call) error {
			_, err := c.SetLock(f, l, false)
			return err
		}
	}
	h.must(setLock(Lock{Owner: 1, Type: WriteLock}))
	h.takeSnapshot("s")
	h.SetSpace(SpaceReport{Full: ENOSPC})
	h.space.overdraft = maxOverdraft
	h.must(setLock(Lock{Owner: 1, Type: Unlock}))
	h.must(setLock(Lock{Owner: 2, Type: WriteLock}))
}
