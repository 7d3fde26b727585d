package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
)

// [Size] is a piecewise linear function of the memory limit. These are the limits at which its slope changes.
const (
	leastLimit = 256 << 20
	smallLimit = 512 << 20
	ampleLimit = 6 << 30
)

// limit is the memory that the process may use, in bytes, or 0 if it is unknown.
var limit atomic.Int64

// SetLimit declares how many bytes the process may use. Zero means no limit. Call SetLimit before the users of [Size] start.
func SetLimit(bytes int64) { limit.Store(bytes) }

// IsScarce reports whether the memory limit is so low that [Size] returns less than its second argument, the size for
// ample memory.
func IsScarce() bool {
	bytes := limit.Load()
	return bytes > 0 && bytes < ampleLimit
}

// Size returns the size of a buffer, cache or queue for the memory limit of the process. The result equals the argument
// small at a limit of 512 MiB, and grows linearly to the argument ample at 6 GiB. Below 512 MiB, the result shrinks in
// proportion to the limit, but never below small/2.
func Size(small, ample int64) int64 {
	bytes := limit.Load()
	switch {
	case !IsScarce():
		return ample
	case bytes < smallLimit:
		return small * max(bytes, leastLimit) / smallLimit
	}
	return small + int64(float64(ample-small)*float64(bytes-smallLimit)/(ampleLimit-smallLimit))
}

// Surplus returns the extra bytes that a pool for large transfers gets: 1/24 of the memory above 6 GiB. The result is
// capped at 128 MiB per CPU, counting at least four CPUs, because more transfers would only wait for a CPU.
func Surplus() int64 {
	const share, bytesPerCPU, minCPUs = 24, 128 << 20, 4
	return min(max(limit.Load()-ampleLimit, 0)/share, int64(max(runtime.GOMAXPROCS(0), minCPUs))*bytesPerCPU)
}

// softLimit returns the runtime's soft memory limit. A quarter of the process's limit remains for the program's code,
// socket buffers and dirty pages. If the live data does not fit, the soft limit rises with it, because the collector would
// otherwise run all the time and free nothing.
func softLimit(bytes, live int64) int64 {
	return max(bytes/4*3, live/4*5)
}

// keepWithinLimit makes the collector run before garbage fills the memory limit, until ctx is done. It returns at once
// if the environment sets GOMEMLIMIT.
func keepWithinLimit(ctx context.Context) {
	bytes := limit.Load()
	if bytes == 0 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	soft := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(soft)
	for {
		if next := softLimit(bytes, int64(liveBytes())); next != soft {
			soft = next
			debug.SetMemoryLimit(soft)
		}
		select {
		case <-ctx.Done():
			return
		case <-nextCollection():
		}
	}
}
