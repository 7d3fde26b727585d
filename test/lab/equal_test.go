package lab

import (
	"strings"
	"testing"
	"time"
)

// TestEqualTablesTogether sends and fetches a file by two equally good route tables, each
// limited to the same rate: each table carries a part, and together they carry at least 1.7 times what one does.
// Only the full scenario compares the rates.
func TestEqualTablesTogether(t *testing.T) {
	const (
		size = 96 << 20
		rate = 100e6 / 8 // bytes a second of each table
	)
	parallelUnlessFull(t)
	l := New(t)
	second := l.Network()
	server, viewer := l.Host("server", l.lan, second), l.Host("viewer", l.lan, second)
	k := l.ClusterIn([]int{0, 1}, "", server)
	k.Start()
	for _, h := range []*Host{server, viewer} {
		for i := range h.ports {
			h.limit(i, "100mbit")
		}
	}
	film := viewer.File("film", strings.Repeat("0123456789abcdef", size/16))
	by := func(tables string, args ...string) (rate float64) {
		began := time.Now()
		if _, err := k.CLI(viewer, append(args, "--tables", tables)...); err != nil {
			t.Fatal(err)
		}
		return size / time.Since(began).Seconds()
	}
	carried := func(table int) int64 { return viewer.Received(table) + server.Received(table) }
	for _, args := range [][]string{{"put", "films/one", film}, {"get", "films/one", "-o", film + ".back"}} {
		what, before := args[0], [2]int64{carried(0), carried(1)}
		both := by("0+1", args...)
		for table, start := range before {
			if n := carried(table) - start; n < 1<<20 { // The shares are equal only if the CPU keeps up.
				t.Errorf("%s: table %d has carried only %d of %d bytes", what, table, n, size)
			}
		}
		if !Full() {
			continue
		}
		one := by("0", args...)
		t.Logf("%s: %.1f MB/s by one table, %.1f MB/s by both, which carry %.1f MB/s each", what, one/1e6, both/1e6, rate/1e6)
		if both < 1.7*one {
			t.Errorf("%s: by two tables %.2f times as fast as by one, want 1.7", what, both/one)
		}
	}
}

// limit bounds what the host sends on its i-th network.
func (h *Host) limit(i int, rate string) {
	h.lab.t.Helper()
	if _, err := h.Run("tc", "qdisc", "replace", "dev", h.ports[i].inner, "root", "tbf", "rate", rate, "burst", "64kb", "latency", "50ms"); err != nil {
		h.lab.t.Fatal(err)
	}
}
