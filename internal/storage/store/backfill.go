package store

import (
	"sync"

	"github.com/foci-store/foci/internal/storage/backfill"
	"github.com/foci-store/foci/internal/storage/segment"
)

// backfiller is the goroutine that adds missing detail rows to the index.
type backfiller struct {
	running sync.WaitGroup
	wake    chan struct{} // wake holds at most one signal.
}

// startBackfill must be called before the committer starts, so that [Backend.Close] cannot miss the goroutine.
func (b *Backend) startBackfill(m *segment.Manifest) {
	c := backfill.Config{
		Reader: b.reader, Queue: b.queue, Manifest: m, Disk: b.disk, Device: b.device, Allows: b.opts.Allows, Log: b.log,
		Wake: b.backfill.wake, Closing: b.closing,
	}
	b.backfill.running.Go(func() { backfill.Run(c) })
}

// checkLevel makes a waiting backfill check the feature level again.
func (f *backfiller) checkLevel() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}
