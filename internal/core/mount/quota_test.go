package mount

import (
	"fmt"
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

// changeEachPage takes snapshots, and changes one file of each page after each snapshot. It returns the snapshots.
func changeEachPage(h *host, quota int64, change func(file int) error) (taken []fsformat.Generation) {
	h.w.t.Helper()
	refused := false
	for round := range 4 {
		taken = append(taken, h.takeSnapshot(fmt.Sprint(round)))
		for page := range heavyPages {
			h.reportQuota(quota)
			if err := change(4*page + round); err != nil {
				check[error](h.w.t, "a change", err, EDQUOT)
				refused = true
			}
		}
		h.w.run(h.w.super.TTL) // The janitor removes the rows of the deleted files.
	}
	check(h.w.t, "some changes were refused", refused, true)
	h.emptyAllTrash()
	return taken
}

func TestSavedPagesStayNearTheQuota(t *testing.T) {
	t.Parallel()
	h, files := heavyMount(t)
	quota := h.w.usedBytes() * 5 / 4
	changeEachPage(h, quota, func(file int) error { return h.do(touching(files[file])) })
	if used := h.w.usedBytes(); used < quota || used > quota+quota/changeShare+2*heavyPage {
		t.Errorf("the file system uses %d bytes with a quota of %d", used, quota)
	}
	h.must(unlinking(fmt.Sprint(len(files) - 1)))
	h.emptyAllTrash()

	other := h.w.mount()
	other.reportQuota(quota)
	check[error](t, "a change on a new mount", other.do(touching(files[len(files)-5])), EDQUOT)
}

func TestDeletionsExceedTheQuotaByAtMostHalf(t *testing.T) {
	t.Parallel()
	h, files := heavyMount(t)
	used := h.w.usedBytes()
	quota := used / 2 // The quota has been lowered.
	taken := changeEachPage(h, quota, func(file int) error { return h.do(unlinking(fmt.Sprint(file))) })
	if growth := h.w.usedBytes() - used; growth < quota/4 || growth > quota/deletionShare+2*heavyPage {
		t.Errorf("the deletions have added %d bytes with a quota of %d", growth, quota)
	}
	h.takeSnapshot("last")
	for _, g := range taken {
		h.dropSnapshot(g)
	}
	h.must(unlinking(fmt.Sprint(len(files) - 1)))
}
