package focifs_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestLargeDirectory creates, lists and describes FOCI_FS_ENTRIES files in one directory, and checks
// the live heap. The heap includes the three nodes.
func TestLargeDirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		entries, _ := strconv.Atoi(os.Getenv("FOCI_FS_ENTRIES"))
		if entries == 0 {
			t.Skip("takes minutes: set FOCI_FS_ENTRIES=1000000")
		}
		const maxHeap = 512 * mib
		x := newFixtureWith(t, 3, focifs.CreateOptions{}, nil, "")
		var peak uint64
		began := time.Now()
		progress := func(what string, done int) {
			if done%max(entries/10, 1) != 0 {
				return
			}
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			peak = max(peak, m.HeapAlloc)
			t.Logf("%s %d files after %v, live heap %d MiB", what, done, time.Since(began).Round(time.Second), m.HeapAlloc/mib)
		}
		fsys := x.open(focifs.Options{WriteBack: true})
		must(t, fsys.Mkdir("dir", 0o755))
		for i := range entries {
			must(t, fsys.WriteFile(fmt.Sprint("dir/", i), nil, 0o644))
			progress("created", i+1)
		}
		must(t, fsys.Close())

		fsys, began = x.open(focifs.Options{}), time.Now()
		dir := openFile(t, fsys, "dir", os.O_RDONLY)
		seen, listed := make([]bool, entries), 0
		for {
			batch, err := dir.ReadDir(1000)
			if err == io.EOF {
				break
			}
			must(t, err)
			for _, e := range batch {
				i, err := strconv.Atoi(e.Name())
				if must(t, errors.Join(err, errorOf(e.Info()))); seen[i] {
					t.Fatalf("entry %d was listed twice", i)
				}
				seen[i] = true
				listed++
				progress("described", listed)
			}
		}
		must(t, dir.Close())
		if listed != entries || peak > maxHeap {
			t.Errorf("%d of %d entries were listed, with a heap of up to %d MiB", listed, entries, peak/mib)
		}
	})
}
