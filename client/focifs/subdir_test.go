package focifs_test

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestOpenSubdirectoryAndSnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		whole := x.open(focifs.Options{})
		must(t, whole.WriteFile("file", []byte("outside"), 0o644))
		must(t, errorOf(whole.CreateSnapshot("before")))
		must(t, whole.MkdirAll("users/ann", 0o755))
		must(t, whole.Symlink("users", "link"))
		sub := x.open(focifs.Options{Subdir: "users/ann"})
		must(t, sub.WriteFile("file", []byte("old"), 0o644))
		must(t, sub.Symlink("../../file", "relative"))
		must(t, sub.Symlink("/file", "absolute"))
		must(t, errorOf(whole.CreateSnapshot("after")))
		must(t, whole.WriteFile("users/ann/file", []byte("new"), 0o644))

		old := x.open(focifs.Options{Subdir: "users/ann", Snapshot: "after"})
		for _, name := range []string{"file", "relative", "absolute"} {
			wantContent(t, sub, name, []byte("new"))
			wantContent(t, old, name, []byte("old"))
		}
		wantError(t, "write to a snapshot", old.WriteFile("file", nil, 0o644), syscall.EROFS)
		for fsys, want := range map[*focifs.FS]int{whole: 2, sub: 1} {
			if list, err := fsys.Snapshots(); len(list) != want || list[want-1].Name != "after" {
				t.Errorf("got the snapshots %v, %v; want %d", list, err, want)
			}
		}
		for o, want := range map[focifs.Options]error{
			{Snapshot: "missing"}:                 focifs.ErrNoSnapshot,
			{Snapshot: "before", Subdir: "users"}: fs.ErrNotExist,
			{Subdir: "link/ann"}:                  syscall.ENOTDIR,
			{Subdir: "file"}:                      syscall.ENOTDIR,
			{Subdir: "users/.."}:                  foci.Invalid,
			{Subdir: "/users"}:                    foci.Invalid,
		} {
			wantError(t, o.Subdir+"@"+o.Snapshot, errorOf(focifs.Open(t.Context(), x.admin, bucket, o)), want)
		}
	})
}
