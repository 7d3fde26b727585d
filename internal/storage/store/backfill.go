package store

import (
	"cmp"
	"time"

	"github.com/foci-store/foci/internal/storage/backfill"
	"github.com/foci-store/foci/internal/storage/segment"
)

// backfillRetry is the delay after an error of the backfill.
const backfillRetry = 10 * time.Second

// startBackfill starts the goroutine that adds missing detail rows to the index. Call it before the committer starts, so
// that [Backend.Close] cannot miss the goroutine.
func (b *Backend) startBackfill(m *segment.Manifest) {
	if b.opts.omitsDetails {
		return
	}
	c := backfill.Config{
		Reader: b.reader, Queue: b.queue, Manifest: m, Disk: b.disk, Device: b.device, Log: b.log,
		Retry: cmp.Or(b.opts.backfillRetry, backfillRetry), Closing: b.closing,
	}
	b.backfill.Go(func() { backfill.Run(c) })
}
