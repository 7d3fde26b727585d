package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// headroom is how far a small heap may grow between two collections in a busy process.
	headroom = 16 << 20
	// A process is busy if it allocates at least busyBytes between two collections, at busyRate bytes per second or more.
	busyBytes = 1 << 20
	busyRate  = 4 << 20

	defaultPercent = 100
	maxPercent     = 400 // At this GOGC, the runtime's minimum heap equals headroom.
	percentStep    = 25  // Changing GOGC stops the world, so small changes are not worth it.
)

// cycle describes the time between two collections.
type cycle struct {
	took      time.Duration
	allocated uint64 // allocated is the number of bytes that were allocated during the cycle.
	live      uint64 // live is the size of the live heap, the stacks and the globals at the end of the cycle.
}

// nextPercent returns the value of GOGC for the next cycle.
func (c cycle) nextPercent() int {
	if c.allocated < busyBytes || float64(c.allocated) < busyRate*c.took.Seconds() {
		return defaultPercent
	}
	percent := int(100 * headroom / max(c.live, 1))
	return min(max(percent-percent%percentStep, defaultPercent), maxPercent)
}

// KeepHeadroom makes collections less frequent while the process is busy and its heap is small, until ctx is done. With
// a live heap of 6 MiB, the runtime would otherwise collect after every 300 small requests. The collection rate does
// not change for an idle process, or for a heap above 16 MiB. KeepHeadroom returns at once if the environment sets
// GOGC.
func KeepHeadroom(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(defaultPercent)
	percent, began, allocatedBefore := defaultPercent, time.Now(), read().allocated
	for {
		select {
		case <-ctx.Done():
			return
		case <-nextCollection():
		}
		now, allocated := time.Now(), read().allocated
		c := cycle{took: now.Sub(began), allocated: allocated - allocatedBefore, live: liveBytes()}
		began, allocatedBefore = now, allocated
		if next := c.nextPercent(); next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
	}
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	// The object contains a pointer, so the runtime never packs it into one allocation with other small objects, which
	// could keep it alive.
	garbage := new(*byte)
	runtime.AddCleanup(garbage, func(done chan struct{}) { close(done) }, done)
	return done
}

// liveBytes returns the amount of memory to which GOGC applies.
func liveBytes() (sum uint64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(s)
	for _, sample := range s {
		sum += sample.Value.Uint64()
	}
	return sum
}
