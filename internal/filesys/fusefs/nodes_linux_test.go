package fusefs

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func liveHeap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestNodeTableMemory(t *testing.T) {
	testmain.Slow(t)
	const million = 1_000_000
	files := testmain.Size[int64](million/4, million) // Dividing by a power of two keeps the maps' load factor the same.
	before, table := liveHeap(), newNodeTable()
	for i := range mount.Ino(files) {
		table.found(link{1, fmt.Sprintf("file-%07d.txt", i)}, &mount.Attr{Ino: 2 + 2*i})
	}
	if used := (liveHeap() - before) * (million / files) >> 20; used > 120 {
		t.Errorf("a million files take %d MiB", used)
	}
	for i := range mount.Ino(files) {
		table.forget(2+2*i, 1)
	}
	if len(table.nodes) > 0 {
		t.Errorf("%d nodes remain after the kernel has forgotten them", len(table.nodes))
	}
}

func TestPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newNodeTable()
		found := func(dir mount.Ino, name string, ino mount.Ino) {
			table.found(link{dir, name}, &mount.Attr{Ino: ino, NameValid: time.Second})
		}
		want := func(what string, names ...string) {
			t.Helper()
			var got []string
			for _, l := range table.path(2) {
				got = append(got, l.Name)
			}
			if !slices.Equal(got, names) {
				t.Errorf("%s: got %v, want %v", what, got, names)
			}
		}
		found(1, "d", 3)
		found(3, "e", 5)
		found(5, "f", 2)
		want("one name", "f", "e", "d")
		found(3, "g", 2)
		want("two names", "g", "f", "d", "e")
		table.moved(2, link{5, "f"}, link{1, "h"})
		want("renamed alias", "h", "g", "d")
		time.Sleep(2 * time.Second)
		want("expired alias", "h")
		found(5, "f", 2)
		found(5, "d", 3)
		want("cycle", "f", "e", "d")
		table.moved(2, link{5, "f"}, link{})
		want("removed")
	})
}
