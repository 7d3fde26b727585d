package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// TestDeletingFreesAFullDisk fills a small disk with objects. Deleting them must work, and must make the
// node accept writes again without a restart.
func TestDeletingFreesAFullDisk(t *testing.T) {
	t.Parallel()
	fillAndDelete(t, false)
}

// TestDeletingVersionsFreesAFullDisk also adds delete markers, removes one, and erases all versions.
func TestDeletingVersionsFreesAFullDisk(t *testing.T) {
	t.Parallel()
	fillAndDelete(t, true)
}

func fillAndDelete(t *testing.T, versioned bool) {
	disk := process.SmallDisk(t)
	if disk == "" {
		return
	}
	c := startOneNode(t, disk)
	c.useAdmin()
	foci := func(args ...string) string {
		t.Helper()
		stdout, stderr, status := c.run(nil, args...)
		if status != 0 {
			t.Fatalf("foci %v: %s", args, stderr)
		}
		return stdout
	}
	foci("bucket", "create", "disk", "--age", "1s")
	if versioned {
		foci("bucket", "set", "disk", "--versioning", "enabled")
	}
	stored := 0
	for _, size := range []int{6 << 20, 2 << 20, 128 << 10} { // the first objects have chunks
		for putUnlessFull(t, c, stored, size) == nil {
			stored++
		}
	}
	if got := foci("usage", "--json"); !strings.Contains(got, fmt.Sprintf(`"objects":%d,`, stored)) {
		t.Errorf("foci usage does not report %d objects: %s", stored, got)
	}
	remove := []string{"rm"}
	for i := range stored {
		remove = append(remove, fmt.Sprint("disk/key-", i))
	}
	foci(remove...)
	if versioned {
		foci("undelete", fmt.Sprint("disk/key-", stored-1)) // stores the content again
		foci("rm", "-r", "--versions", "--yes", "disk/")
	}
	testwait.Until(t, 2*time.Minute, "space for a large object", func() error {
		foci("gc")
		if got := foci("node", "ls"); strings.Contains(got, "read only") {
			return errors.New(got + foci("usage", "--backends"))
		}
		return nil
	})
	must(t, putUnlessFull(t, c, 0, 16<<20))
}

// putUnlessFull stores an object, and returns an error if the disk is full.
func putUnlessFull(t *testing.T, c *cluster, i, size int) error {
	t.Helper()
	_, stderr, status := c.run(bytes.NewReader(make([]byte, size)), "put", fmt.Sprint("disk/key-", i))
	if status == 0 {
		return nil
	}
	if !strings.Contains(stderr, "disk is full") && !strings.Contains(stderr, "down or full") {
		t.Fatalf("put %d: %s", i, stderr)
	}
	return errors.New(stderr)
}
