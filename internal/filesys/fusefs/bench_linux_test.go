package fusefs_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
)

var kibibyte = strings.Repeat("x", 1024)

func numbered(m *mounted, prefix string, i int) string {
	return m.path(fmt.Sprintf("d%d/%s%d", i/1000, prefix, i))
}

func createFiles(b *testing.B, m *mounted) {
	for i := range b.N {
		path := numbered(m, "f", i)
		if i%1000 == 0 {
			must(b, os.Mkdir(m.path(fmt.Sprint("d", i/1000)), 0o755))
		}
		write(b, path, kibibyte)
	}
}

// measure times work, and reports its requests for each operation.
func measure(b *testing.B, m *mounted, work func()) {
	b.ReportAllocs()
	b.ResetTimer()
	before := m.volume.Stats()
	requests := m.count(work)
	b.StopTimer()
	after := m.volume.Stats()
	requests["slots"] = int(after.Mount.SlotsWritten - before.Mount.SlotsWritten)
	requests["store-requests"] = int(after.Requests - before.Requests)
	for op, n := range requests {
		if n*100 >= b.N {
			b.ReportMetric(float64(n)/float64(b.N), op+"/op")
		}
	}
}

func BenchmarkCreate(b *testing.B) {
	m := newCluster(b).mountWith(volume.Options{})
	measure(b, m, func() { createFiles(b, m) })
}

// BenchmarkCreateInParallel shows how many closes share a slot.
func BenchmarkCreateInParallel(b *testing.B) {
	const threads = 16
	m := newCluster(b).mountWith(volume.Options{})
	measure(b, m, func() {
		var all errgroup.Group
		all.SetLimit(threads)
		for i := range b.N {
			all.Go(func() error { return os.WriteFile(m.path(fmt.Sprint(i)), []byte(kibibyte), 0o644) })
		}
		must(b, all.Wait())
	})
}

func BenchmarkRename(b *testing.B) {
	m := newCluster(b).mountWith(volume.Options{})
	createFiles(b, m)
	measure(b, m, func() {
		for i := range b.N {
			must(b, unix.Rename(numbered(m, "f", i), numbered(m, "g", i)))
		}
	})
}

func BenchmarkColdStat(b *testing.B) {
	c := newCluster(b)
	first := c.mountWith(volume.Options{})
	createFiles(b, first)
	must(b, first.volume.Close(b.Context()))
	m := c.mountWith(volume.Options{})
	measure(b, m, func() {
		for i := range b.N {
			stat(b, numbered(m, "f", i))
		}
	})
}
