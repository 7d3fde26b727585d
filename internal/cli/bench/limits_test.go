package bench

import (
	"math"
	"os"
	"testing"
	"time"
)

func TestProbe(t *testing.T) {
	dir := t.TempDir()
	p := Probe{Dir: dir, Files: 3, Size: minOneWaySize, Callers: 4, Time: 50 * time.Millisecond}
	all, err := p.measure(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range all {
		if r.PerSecond <= 0 || math.Abs(r.Bytes/r.PerSecond-minOneWaySize) > 1 {
			t.Errorf("limit %d: %+v", i, r)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files stay: %v, %v", left, err)
	}
	p.Size = 1 << 10
	if all, err = p.measure(t.Context()); err != nil || all[1].PerSecond <= 0 || all[2] != (Rate{}) {
		t.Errorf("short bodies: %+v, %v", all, err)
	}
	p.Dir = "/no/such/folder"
	if _, err := p.measure(t.Context()); err == nil {
		t.Error("measured a disk that is not there")
	}
	p.Time = 0
	if all, err := p.measure(t.Context()); err != nil || all != (rates{}) {
		t.Errorf("measured without time: %+v, %v", all, err)
	}
}

// TestDiskCommitsAtLeastOnce: a disk that is slower than the measurement has a rate.
func TestDiskCommitsAtLeastOnce(t *testing.T) {
	p := Probe{Dir: t.TempDir(), Files: 2, Size: 1 << 20, Callers: 40, Time: time.Nanosecond}
	if r, err := p.Disk(t.Context()); err != nil || r.PerSecond <= 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestLimitIsMeanOfBeforeAndAfter(t *testing.T) {
	l := limitsOf(3, &rates{{100, 1000}, {7, 70}}, &rates{{300, 3000}, {9, 90}})
	if want := (Limit{Rate{200, 2000}, 100, 300}); l.Disk != want || l.Net.PerSecond != 8 || l.Files != 3 {
		t.Errorf("%+v", l)
	}
	if l.Disk.ratio(50) != 0.25 || l.TCP.ratio(50) != 0 {
		t.Errorf("ratios %v, %v", l.Disk.ratio(50), l.TCP.ratio(50))
	}
}

func TestRateOf(t *testing.T) {
	if r := rateOf(10, 100, 2*time.Second); r.PerSecond != 5 || r.Bytes != 500 {
		t.Fatalf("%+v", r)
	}
}

// If the process is paused, a measurement can reach its time limit before its callers start.
func TestCallersRunAtLeastOnce(t *testing.T) {
	for range 20 {
		if took, err := runCallers(64, 0, func() error { return nil }); err != nil || len(took) < 64 {
			t.Fatalf("64 callers made %d calls: %v", len(took), err)
		}
	}
	p := Probe{Size: 100, Callers: 4, Time: time.Nanosecond}
	if r, err := p.Net(t.Context()); err != nil || r.PerSecond <= 0 {
		t.Errorf("network rate %+v, %v", r, err)
	}
	if took, err := timePings(0, func() error { return nil }); err != nil || len(took) == 0 {
		t.Errorf("%d pings, %v", len(took), err)
	}
}
