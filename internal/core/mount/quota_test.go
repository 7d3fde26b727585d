package mount

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func (w *world) usedBytes() (n int64) {
	for _, o := range w.objects {
		n += int64(len(o.data))
	}
	return n
}

// reportQuota reports the space as a volume does.
func (h *host) reportQuota(quota int64) {
	used := h.w.usedBytes()
	h.SetSpace(SpaceReport{Free: max(quota-used, 0), Full: EDQUOT, Quota: quota, Excess: max(used-quota, 0)})
}

const (
	heavyPages = 16
	heavyFile  = 4 << 10
	heavyPage  = 4*heavyFile + 1<<10 // A page of tinyGeometry holds four files.
)

// heavyMount returns a mount of a file system that consists of large pages. It also returns the files.
func heavyMount(t *testing.T) (h *host, files []Ino) {
	h = newWorld(t).mount()
	for i := range 4 * heavyPages {
		f := h.create(fmt.Sprint(i), "")
		h.must(func(c *Call) error { return c.SetXattr(f.Ino(), "user.a", make([]byte, heavyFile), 0) })
		h.must(releasing(f))
		files = append(files, f.Ino())
	}
	h.emptyAllTrash()
	h.w.run(h.w.super.TTL) // The mount deletes its slots.
	return h, files
}

func touching(ino Ino) func(*Call) error {
	return func(c *Call) error {
		_, err := c.SetAttr(ino, nil, AttrChange{Mtime: new(fsformat.TimestampOf(c.m.wall))})
		return err
	}
}

func TestSavedPagesStayNearTheQuota(t *testing.T) {
	t.Parallel()
	h, files := heavyMount(t)
	quota := h.w.usedBytes() * 5 / 4
	var taken []fsformat.Generation
	for round := range 4 {
		taken = append(taken, h.takeSnapshot(fmt.Sprint(round)))
		for page := range heavyPages {
			h.reportQuota(quota)
			if err := h.do(touching(files[4*page+round])); err != nil {
				check[error](t, "a change", err, EDQUOT)
			}
		}
		h.emptyAllTrash()
	}
	if used := h.w.usedBytes(); used < quota || used > quota+quota/changeShare+2*heavyPage {
		t.Errorf("the file system uses %d bytes with a quota of %d", used, quota)
	}
	check(t, "the log names the remedy", slices.Contains(h.events, Event{Kind: SnapshotsExceedQuota}), true)

	other, last := h.w.mount(), touching(files[len(files)-1])
	other.SetSpace(SpaceReport{Full: EDQUOT, Quota: quota, Excess: quota / 4})
	check[error](t, "a change on a new mount", other.do(last), EDQUOT)
	for _, g := range taken {
		h.dropSnapshot(g)
	}
	other.must(last)
}

func TestQuotaNeverPreventsADeletionOrALock(t *testing.T) {
	t.Parallel()
	h, files := heavyMount(t)
	h.takeSnapshot("s")
	h.reportQuota(1)
	f, err := h.open("0")
	check(t, "opening a file", err, nil)
	h.must(func(c *Call) error {
		_, err := c.SetLock(f, Lock{Type: WriteLock, Flock: true}, false)
		return err
	})
	h.must(releasing(f))
	for i := range files {
		h.must(unlinking(fmt.Sprint(i)))
	}
}

// Deleting one file of each page saves another copy of all pages, and every further snapshot would allow that again.
func TestManualSnapshotsStopFarBeyondTheQuota(t *testing.T) {
	t.Parallel()
	h, _ := heavyMount(t)
	h.must((*Call).Upgrade)
	quota, s := h.w.usedBytes(), new(SnapshotResult)
	h.reportQuota(quota)
	h.must(creating(SnapshotRequest{}, s))
	for page := range heavyPages {
		h.must(unlinking(fmt.Sprint(4 * page)))
	}
	h.emptyAllTrash()
	h.reportQuota(quota)
	check[error](t, "the second snapshot", h.do(creating(SnapshotRequest{}, s)), EDQUOT)
	h.w.wantSettled(1)

	h.reportQuota(1)
	h.must(func(c *Call) error {
		return c.editCatalog(func(c *fsformat.Catalog) Errno { c.Schedule.Daily = 7; return 0 })
	})
	h.must(creating(SnapshotRequest{Kind: Scheduled}, s))
	h.dropSnapshot(h.takeSnapshot(""))
	for _, taken := range h.w.snapshots() {
		check[error](t, "a manual snapshot beside others", h.do(creating(SnapshotRequest{}, s)), EDQUOT)
		h.dropSnapshot(taken.Generation)
	}
	h.must(creating(SnapshotRequest{}, s))
}
