package memory

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

const mib = 1 << 20

func TestNextPercent(t *testing.T) {
	for name, c := range map[string]struct {
		cycle cycle
		want  int
	}{
		"busy with a small heap":     {cycle{100 * time.Millisecond, 6 * mib, 6 * mib}, 250},
		"busy with a tiny heap":      {cycle{100 * time.Millisecond, 6 * mib, mib}, 400},
		"busy with a heap of 16 MiB": {cycle{100 * time.Millisecond, 16 * mib, 16 * mib}, 100},
		"busy with a large heap":     {cycle{time.Second, 900 * mib, 900 * mib}, 100},
		"idle":                       {cycle{2 * time.Minute, 6 * mib, 6 * mib}, 100},
		"two forced cycles in a row": {cycle{time.Millisecond, 64 << 10, 6 * mib}, 100},
	} {
		if got := c.cycle.nextPercent(); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", name, got, c.want)
		}
	}
}

func gcPercent() uint64 {
	s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// TestHeadroomFollowsTheHeap checks that a busy process gets headroom, and loses it when its live heap grows.
func TestHeadroomFollowsTheHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(defaultPercent))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { KeepHeadroom(ctx) })
	defer running.Wait()
	defer cancel()
	var garbage []byte
	allocateUntil := func(what string, reached func(percent uint64) bool) {
		testwait.Until(t, time.Minute, what, func() error {
			if percent := gcPercent(); !reached(percent) {
				for range 256 {
					garbage = make([]byte, 64<<10)
				}
				runtime.GC()
				return fmt.Errorf("GOGC is %d", percent)
			}
			return nil
		})
	}
	allocateUntil("headroom for a small heap", func(percent uint64) bool { return percent > defaultPercent })
	large := make([]byte, 2*headroom)
	allocateUntil("the default for a large heap", func(percent uint64) bool { return percent == defaultPercent })
	runtime.KeepAlive(large)
	runtime.KeepAlive(garbage)
}

func TestHeadroomHonorsGOGC(t *testing.T) {
	t.Setenv("GOGC", "50")
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	KeepHeadroom(ctx)
	if percent := gcPercent(); percent != 50 {
		t.Errorf("GOGC is %d, want 50", percent)
	}
}
