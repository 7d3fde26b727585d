package fusefs_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestStatfsCountsTheInodesOfAllMounts(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("file"), "content")
	must(t, os.Mkdir(b.path("dir"), 0o755))
	testwait.Until(t, time.Minute, "the root, the file and the directory are counted", func() error {
		var fs unix.Statfs_t
		if must(t, unix.Statfs(b.dir, &fs)); fs.Ffree == 0 || fs.Files-fs.Ffree != 3 {
			return fmt.Errorf("%d of %d inodes are free", fs.Ffree, fs.Files)
		}
		return nil
	})
}
