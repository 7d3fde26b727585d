package memory

import (
	"runtime"
	"testing"
)

func TestSize(t *testing.T) {
	defer SetLimit(0)
	for bytes, want := range map[int64]int64{0: 300, 1: 50, 384 << 20: 75, 512 << 20: 100, 3328 << 20: 200, 6 << 30: 300, 1 << 62: 300} {
		SetLimit(bytes)
		if got := Size(100, 300); got != want {
			t.Errorf("the size for a limit of %d is %d, want %d", bytes, got, want)
		}
	}
}

func TestSurplus(t *testing.T) {
	defer SetLimit(0)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, c := range []struct {
		cpus           int
		gib, wantedMiB int64
	}{{2, 0, 0}, {2, 4, 0}, {2, 6, 0}, {2, 9, 128}, {2, 256, 512}, {16, 30, 1024}, {16, 256, 2048}} {
		runtime.GOMAXPROCS(c.cpus)
		SetLimit(c.gib << 30)
		if got := Surplus() >> 20; got != c.wantedMiB {
			t.Errorf("the surplus for %d CPUs and %d GiB is %d MiB, want %d", c.cpus, c.gib, got, c.wantedMiB)
		}
	}
}

func TestSoftLimitStaysAboveLiveData(t *testing.T) {
	for live, want := range map[int64]int64{100: 384, 800: 1000} {
		if got := softLimit(512, live); got != want {
			t.Errorf("the soft limit for %d live bytes is %d, want %d", live, got, want)
		}
	}
}
