package mount

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// upgradedMount returns a mount of a file system that has format 2 and the default TTL.
func upgradedMount(t *testing.T) *host {
	w := newWorld(t)
	w.super.TTL = 10 * time.Second
	h := w.mount()
	h.must((*Call).Upgrade)
	return h
}

func creating(r SnapshotRequest, s *SnapshotResult) func(*Call) error {
	return func(c *Call) error { return c.CreateSnapshot(r, s) }
}

// wantSettled checks that no freeze and no temporary snapshot is left.
func (w *world) wantSettled(snapshots int) {
	w.t.Helper()
	c, _ := fsformat.DecodeCatalog(w.objects[fsformat.CatalogKey].data)
	check(w.t, "snapshots, named snapshots and freezes", [3]int{len(c.Snapshots), len(c.Visible()), len(w.keys(fsformat.FreezeKey))}, [3]int{snapshots, snapshots, 0})
}

func TestBadSnapshotRequestPausesNobody(t *testing.T) {
	h, s := newWorld(t).mount(), new(SnapshotResult)
	check[error](t, "format 1", h.do(creating(SnapshotRequest{}, s)), EOPNOTSUPP)
	h.takeSnapshot("taken")
	for name, want := range map[string]error{"taken": EEXIST, "a/b": EINVAL, "..": EINVAL, "auto-1": EINVAL} {
		check(t, name, h.do(creating(SnapshotRequest{Name: name}, s)), want)
	}
	check[error](t, "no schedule", h.do(creating(SnapshotRequest{Kind: Scheduled}, s)), EEXIST)
	check(t, "freezes", h.freezer.count, 1)
}

func TestDeadMountPausesTheOthersBriefly(t *testing.T) {
	dead, s := upgradedMount(t), new(SnapshotResult)
	dead.must(syncing(dead.create("f", longText)))
	dead.paused = true
	// The creator is an ordinary mount, which recovers a dead mount within seven TTLs.
	check(t, "the snapshot", dead.w.mount().try(7*dead.w.super.TTL, creating(SnapshotRequest{}, s)), nil)
	if s.Paused < firstPause || s.Paused > briefPause {
		t.Errorf("the pause was %v", s.Paused)
	}
	dead.w.mountWith(Config{Snapshot: s.Generation}).expect("f", longText, nil)
}

func TestStalledMountFailsASnapshotQuickly(t *testing.T) {
	stalled, s := stalledMount(t, NoSpace), new(SnapshotResult)
	creator := stalled.w.mount()
	creator.must((*Call).Upgrade)
	check[error](t, "the snapshot", creator.try(2*firstPause, creating(SnapshotRequest{}, s)), ENOSPC)
	creator.w.wantSettled(0)
	stalled.refuse = nil
	creator.must(creating(SnapshotRequest{}, s))
	creator.w.mountWith(Config{Snapshot: s.Generation}).expect("new", longText, nil)
}

func TestSlowMountFailsASnapshotAtTheLimit(t *testing.T) {
	slow, s := upgradedMount(t), new(SnapshotResult)
	slow.hold = func(r Request) bool { return strings.HasPrefix(r.Key, fsformat.BlockPrefix) }
	slow.create("f", longText)
	creator := slow.w.mount()
	check[error](t, "the snapshot", creator.try(DefaultFreezePatience+slow.w.super.TTL, creating(SnapshotRequest{}, s)), EAGAIN)
	if s.Paused < firstPause || s.Paused > briefPause {
		t.Errorf("the pause was %v", s.Paused)
	}
	slow.w.wantSettled(0)
}

// Each caller gives up at once, so the jobs overlap and finish on their own.
func TestConcurrentSnapshots(t *testing.T) {
	for r, want := range map[SnapshotRequest]int{{}: 3, {Name: "same"}: 1, {Kind: Scheduled}: 1} {
		a := upgradedMount(t)
		a.must(func(c *Call) error {
			return c.editCatalog(func(c *fsformat.Catalog) Errno { c.Schedule.Daily = 7; return 0 })
		})
		for _, h := range []*host{a, a, a.w.mount()} {
			check(t, "the call", h.try(0, creating(r, new(SnapshotResult))), ErrWait)
		}
		a.w.run(10 * time.Second)
		a.w.wantSettled(want)
	}
}

func TestScheduleContinuesAtTheSnapshotLimit(t *testing.T) {
	h, s := upgradedMount(t), new(SnapshotResult)
	c := fsformat.Catalog{Generation: 1, Edits: 9, Schedule: fsformat.Schedule{Hourly: 1}}
	for ; c.Generation <= fsformat.MaxSnapshots; c.Generation++ {
		c.Snapshots = append(c.Snapshots, fsformat.Snapshot{Generation: c.Generation, Name: fmt.Sprint(c.Generation), Time: -1})
	}
	c.Snapshots[0].Name = "auto-old"
	h.w.put(fsformat.CatalogKey, c.Encode())
	check[error](t, "a manual snapshot", h.do(creating(SnapshotRequest{}, s)), EMLINK)
	h.must(creating(SnapshotRequest{Kind: Scheduled}, s))
	check(t, "name", s.Name, "auto-1970-01-01T000000Z")
	h.w.wantSettled(fsformat.MaxSnapshots)
}

func TestOtherChangesLeaveRoomToDeleteOnFullDisks(t *testing.T) {
	h := newWorld(t).mount()
	var files []Ino
	for i := range 3 * maxOverdraft / 2 / fsformat.MaxXattrs {
		f := h.create(fmt.Sprint(i), "")
		h.must(func(c *Call) error { return c.SetXattr(f.Ino(), "user.a", make([]byte, fsformat.MaxXattrs-10), 0) })
		h.must(releasing(f))
		files = append(files, f.Ino())
	}
	h.takeSnapshot("s")
	h.SetSpace(SpaceReport{Full: ENOSPC})
	for _, ino := range files {
		check[error](t, "a change", h.do(func(c *Call) error { return c.SetXattr(ino, "user.a", make([]byte, fsformat.MaxXattrs-9), 0) }), ENOSPC)
	}
	h.must(unlinking(fmt.Sprint(len(files) - 1)))
}
