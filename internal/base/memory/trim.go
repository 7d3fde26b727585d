// Package memory sizes the buffers of a node by its memory limit (see [Size]), paces the garbage collector, and
// returns memory to the operating system after a burst of load.
//
// A burst of large requests leaves garbage on the heap. The Go runtime collects
// when the heap has doubled, which can take minutes on an idle node, and it
// keeps the freed pages. [Trim] therefore forces a collection and releases the
// pages once the node is idle. [KeepHeadroom] makes a busy node with a small heap
// collect less often. [Manage] runs each on a goroutine. The package has no locks.
package memory

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	sampleInterval     = 5 * time.Second
	minCollectInterval = 20 * time.Second
)

// sample is the state of the heap, in bytes.
type sample struct {
	allocated uint64 // total since the process started
	held      uint64 // heap memory held from the system, used or free
}

// trigger decides when to collect.
type trigger struct {
	last        sample
	quiet       int       // consecutive idle samples
	heldAfterGC uint64    // bytes held after the last collection
	notBefore   time.Time // earliest time of the next collection
	// mustRepeat reports that a second collection is due. The first collection cannot free buffers that are still in a
	// pool or held for a lagging replica.
	mustRepeat bool
}

// due reports whether to collect: the last two samples showed little
// allocation, and the heap has grown substantially since one of the last two collections.
func (m *trigger) due(now time.Time, s sample) bool {
	grown := s.allocated - m.last.allocated
	m.last = s
	if grown > max(4<<20, s.held/16) {
		m.quiet = 0
		return false
	}
	m.quiet++
	hasGrown := s.held > m.heldAfterGC+m.heldAfterGC/4+8<<20
	if m.quiet < 2 || now.Before(m.notBefore) || !hasGrown && !m.mustRepeat {
		return false
	}
	m.mustRepeat = hasGrown
	return true
}

// collected records the size of the heap after a collection.
func (m *trigger) collected(now time.Time, held uint64) {
	m.heldAfterGC, m.notBefore = held, now.Add(minCollectInterval)
}

func read() sample {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return sample{
		allocated: s[0].Value.Uint64(),
		held:      s[1].Value.Uint64() + s[2].Value.Uint64() + s[3].Value.Uint64(),
	}
}

// Manage runs [Trim] and [KeepHeadroom], and keeps the heap within the limit, on three new goroutines until ctx is done.
func Manage(ctx context.Context, log *slog.Logger) {
	go Trim(ctx, log)
	go KeepHeadroom(ctx)
	go keepWithinLimit(ctx)
}

// Trim returns memory to the operating system after each burst of load, until ctx is done.
func Trim(ctx context.Context, log *slog.Logger) {
	var m trigger
	m.last = read()
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			s := read()
			if !m.due(now, s) {
				continue
			}
			runtime.GC() // emptying a sync.Pool takes two collections: this one and FreeOSMemory's
			debug.FreeOSMemory()
			after := read()
			m.collected(now, after.held)
			log.Debug("returned unused memory to the operating system", "before", s.held, "after", after.held)
		}
	}
}
