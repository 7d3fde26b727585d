package volume

import (
	"os"
	"sync/atomic"
	"time"
)

const (
	// spareLife is how long a spare block waits for a writer. An idle volume therefore holds none.
	spareLife = time.Second
	maxSpares = 8
)

// spareBlocks is memory for the blocks of large files. The first write to a page costs more than the copy itself, so
// goroutines touch the pages in advance, outside the volume's lock.
type spareBlocks struct {
	ready chan []byte  // Each goroutine offers its block here.
	count atomic.Int64 // count is the number of those goroutines.
}

// newBlock implements [mount.Config.NewBlock]. The spare blocks take at most a quarter of maxDirty. v.mu must be held.
func (v *Volume) newBlock(maxDirty int64) (data []byte) {
	select {
	case data = <-v.spares.ready:
		v.spares.count.Add(-1)
	default:
		data = make([]byte, 0, v.super.StripeSize)
	}
	if v.spares.count.Load() < min(maxDirty/4/int64(v.super.StripeSize), maxSpares) {
		v.spares.count.Add(1)
		v.goroutines.Go(v.offerSpareBlock)
	}
	return data
}

func (v *Volume) offerSpareBlock() {
	data := make([]byte, v.super.StripeSize)
	for i := 0; i < len(data); i += os.Getpagesize() {
		data[i] = 0
	}
	select {
	case v.spares.ready <- data[:0]:
	case <-time.After(spareLife):
		v.spares.count.Add(-1)
	case <-v.ctx.Done():
	}
}
