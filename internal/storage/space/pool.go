package space

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
)

// The files of a disk with a size limit are measured again after measurePause, plus measureFactor times the duration of
// the last measurement.
const (
	measurePause  = time.Second
	measureFactor = 100
)

// Pool is the space that the backends of one disk share. The zero value has no limit. It is safe for concurrent use.
//
// Under a limit, the pool knows the size of the disk's files. It counts the changes of the logs as they happen, and finds
// all other changes by measuring the files periodically. The reserve covers the growth of an index between two measurements.
type Pool struct {
	claimed atomic.Int64 // claimed is the size of the batches that are being written.
	limit   atomic.Int64
	spent   atomic.Int64 // spent is the used part of the allowance for small writes. It is reset when an ordinary write fits.

	measuring wait.Mutex // measuring is held during a measurement. Acquire it before mu.

	mu      sync.Mutex // mu guards the fields below.
	used    int64
	written int64     // written counts all bytes that were added to the logs.
	ceiling int64     // ceiling is the limit in force. It is 0 if the files must be measured first.
	resets  int       // resets counts the calls of Remeasure.
	due     time.Time // due is the time of the next measurement.
}

// SetLimit sets the size that the files may reach. Zero means no limit.
func (p *Pool) SetLimit(bytes int64) {
	if p.limit.Swap(bytes) != bytes {
		p.Remeasure()
	}
}

// Clip returns the part of an empty disk's free space that lies within the limit.
func (p *Pool) Clip(free uint64) uint64 { return min(free, cmp.Or(uint64(p.limit.Load()), free)) }

// Remeasure makes the pool measure the files before it reports the free space again.
func (p *Pool) Remeasure() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ceiling = 0
	p.resets++
}

func (p *Pool) add(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used += bytes
	p.written += max(bytes, 0)
}

// free returns the space that is left under the limit.
func (p *Pool) free(reserve int64, size func() (int64, error)) int64 {
	for {
		p.mu.Lock()
		p.ceiling = min(p.ceiling, max(p.limit.Load(), p.used+reserve))
		free, isKnown, isDue := p.ceiling-p.used, p.ceiling != 0, time.Now().After(p.due)
		p.mu.Unlock()
		if isKnown {
			if isDue && p.measuring.TryLock() {
				go p.measure(reserve, size)
			}
			return max(free, 0)
		}
		p.measuring.Lock()
		p.measure(reserve, size)
	}
}

// measure corrects the size of the files, unless another goroutine has just done so. It unlocks p.measuring.
func (p *Pool) measure(reserve int64, size func() (int64, error)) {
	defer p.measuring.Unlock()
	began := time.Now()
	p.mu.Lock()
	written, resets, isFresh := p.written, p.resets, p.ceiling != 0 && began.Before(p.due)
	p.mu.Unlock()
	if isFresh {
		return
	}
	used, err := size()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.due = time.Now().Add(measurePause + measureFactor*time.Since(began))
	if err != nil { // The result lacks some files.
		p.used = max(p.used, used)
	} else { // A concurrent write may count twice until the next measurement, but is never missed.
		p.used = used + p.written - written
	}
	if p.ceiling != 0 || p.resets != resets {
		return
	}
	// Deletes and compaction need a reserve even if the limit was set below the size of the files. In that case,
	// p.ceiling starts above the limit, and falls to the limit as the files shrink.
	p.ceiling = max(p.limit.Load(), 1)
	if p.ceiling-p.used < reserve/4 {
		p.ceiling = p.used + reserve
	}
}
