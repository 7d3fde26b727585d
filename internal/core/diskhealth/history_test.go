package diskhealth

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// outage closes a backend because its disk is dead, and reopens the backend.
func outage(h *History, now time.Duration) {
	for !h.Checked(Check{ReadFails: true, WriteFails: true}) {
	}
	h.Opened(now)
}

func TestFailing(t *testing.T) {
	oneSector := func(h *History, now time.Duration, _ int) {
		h.Damage(now, 1)
		h.IOError(now, "segment")
	}
	newFile := func(h *History, now time.Duration, i int) { h.IOError(now, fmt.Sprint(i)) }
	newSegment := func(h *History, now time.Duration, i int) { h.Damage(now, uint64(i)) }
	fails := func(h *History, now time.Duration, _ int) { outage(h, now) }
	remount := func(h *History, now time.Duration, _ int) {
		h.Checked(Check{IsGone: true})
		h.Opened(now)
	}
	for _, test := range []struct {
		name      string
		fault     func(h *History, now time.Duration, i int)
		every     time.Duration
		failingAt int // failingAt is the count of faults that makes the disk failing, or 0.
	}{
		{"one bad sector", oneSector, time.Hour, 0},
		{"one burst of errors", newFile, time.Millisecond, 0},
		{"scrub of a disconnected disk", func(h *History, now time.Duration, i int) { newFile(h, now, i); newSegment(h, now, i) }, time.Millisecond, 0},
		{"errors in many files", newFile, time.Hour, MaxBadFiles},
		{"rare errors", newFile, 2 * 24 * time.Hour, 0},
		{"damage in many segments", newSegment, time.Millisecond, MaxDamagedSegments},
		{"rare damage", newSegment, 2 * 24 * time.Hour, 0},
		{"repeated outages", fails, time.Hour, MaxOutages},
		{"rare outages", fails, 4 * 24 * time.Hour, 0},
		{"remounts without errors", remount, time.Hour, 0},
	} {
		var h History
		var now time.Duration
		for i := 1; i <= 500; i++ {
			now += test.every
			test.fault(&h, now, i)
			if got, want := h.Failing(now), test.failingAt > 0 && i >= test.failingAt; got != "" != want {
				t.Fatalf("%s: after %d faults, Failing returns %q", test.name, i, got)
			}
		}
		if size := len(h.badFiles) + len(h.damaged) + len(h.outages); size > MaxBadFiles || h.Failing(now+Window) != "" {
			t.Errorf("%s: the history keeps %d faults, and returns %q after a quiet window", test.name, size, h.Failing(now+Window))
		}
	}
}

func TestChecked(t *testing.T) {
	dead, readOnly := Check{ReadFails: true, WriteFails: true}, Check{WriteFails: true, IsStopped: true}
	for _, test := range []struct {
		name      string
		checks    []Check
		closesAt  int // closesAt is the index of the check that closes the backend, or -1.
		isFailing bool
	}{
		{"unmounted", []Check{{}, {IsGone: true}}, 1, false},
		{"dead", []Check{dead, dead}, 1, false},
		{"single errors", []Check{dead, {}, dead, {}}, -1, false},
		{"read-only", []Check{readOnly, readOnly, readOnly}, -1, true},
		{"bad sector in the identity file", []Check{{ReadFails: true}, {ReadFails: true}}, -1, false},
		{"writable again", []Check{readOnly, readOnly, {IsStopped: true}, {IsStopped: true}}, 3, false},
	} {
		var h History
		if got := slices.IndexFunc(test.checks, h.Checked); got != test.closesAt || h.Failing(0) != "" != test.isFailing {
			t.Errorf("%s: check %d closes the backend, and Failing returns %q", test.name, got, h.Failing(0))
		}
	}
}

func TestAttemptsToOpenBackOff(t *testing.T) {
	var h History
	var tried []time.Duration
	for now := range time.Duration(20) {
		if h.TryOpen(now, 1) {
			tried = append(tried, now)
		}
	}
	if h.Absent(); !slices.Equal(tried, []time.Duration{0, 1, 3, 7, 15}) || !h.TryOpen(20, 1) {
		t.Errorf("the attempts were at %d, or a remounted disk has to wait", tried)
	}
}
