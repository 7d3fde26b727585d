package fusefs_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestCachedFilesOpenWithoutRequests(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	const files, dir = 100, "a/b/c/d/e"
	c := newCluster(t)
	writer := c.mount()
	must(t, os.MkdirAll(writer.path(dir), 0o755))
	for i := range files {
		write(t, writer.path(fmt.Sprint(dir, "/", i)), fmt.Sprintf("%05000d", i))
	}
	writer.snapshot(t, "s")
	for name, tc := range map[string]struct {
		options volume.Options
		prefix  string
	}{
		"snapshot":   {options: volume.Options{Snapshot: "s"}},
		"stale":      {options: volume.Options{ReadOnly: true, MaxStale: time.Hour}},
		".snapshots": {volume.Options{ReadOnly: true, MaxStale: time.Hour}, ".snapshots/s/"},
	} {
		m := c.mountWith(tc.options)
		pass := func() (requests uint64) {
			before := m.volume.Stats().Requests
			for i := range files {
				path := m.path(fmt.Sprint(tc.prefix, dir, "/", i))
				wantContent(t, path, fmt.Sprintf("%05000d", i))
				f := open(t, path, os.O_RDONLY)
				must(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
				must(t, f.Close())
				wantErrno(t, "a missing name", tryOpen(path+".missing", 0), syscall.ENOENT)
			}
			return m.volume.Stats().Requests - before
		}
		pass()
		// The mount's periodic access checks may send requests during the pass.
		if requests := pass(); requests > files/4 {
			t.Errorf("%s: the second pass sent %d requests for %d files", name, requests, files)
		}
	}
}

// The bound is far below the attribute timeout, which it replaces.
func TestStaleMountCatchesUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	writer, reader := c.mount(), c.mountWith(volume.Options{ReadOnly: true, MaxStale: 100 * time.Millisecond, AttrTimeout: time.Hour})
	for _, content := range []string{"one", "two", "renamed", "RENAMED", "longer than before"} {
		if content == "renamed" {
			write(t, writer.path("new"), content)
			must(t, os.Rename(writer.path("new"), writer.path("file")))
		} else {
			write(t, writer.path("file"), content)
		}
		testwait.Until(t, patience/2, "the new content", func() error {
			if got, err := os.ReadFile(reader.path("file")); string(got) != content {
				return fmt.Errorf("read %q, error %v", got, err)
			}
			return nil
		})
	}
}
