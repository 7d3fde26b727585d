package memory

import "testing"

func TestSize(t *testing.T) {
	defer SetLimit(0)
	for bytes, want := range map[int64]int64{0: 300, 1: 50, 384 << 20: 75, 512 << 20: 100, 3328 << 20: 200, 6 << 30: 300, 1 << 62: 300} {
		SetLimit(bytes)
		if got := Size(100, 300); got != want {
			t.Errorf("the size for a limit of %d is %d, want %d", bytes, got, want)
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
