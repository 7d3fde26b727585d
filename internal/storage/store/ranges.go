package store

import (
	"sync/atomic"
	"time"
)

// Ranges handles token ranges that change owner. It saves the progress of a range
// transfer to this backend, and deletes the ranges that have moved to other backends.
type Ranges struct {
	reader     *reader
	health     *health
	opts       *Options
	queue      *queue
	dir        *Directory
	compaction *Compaction
	heads      *headTracker
	closing    <-chan struct{}

	sweptAt           atomic.Uint64 // sweptAt is the result of SweptAt.
	hasUnflushedDrops atomic.Bool   // hasUnflushedDrops reports that a crash could undo deletions of a sweep.
}

// SaveTransferProgress is short for [Directory.SaveTransferProgress].
func (r *Ranges) SaveTransferProgress(progress []byte) error {
	return r.dir.SaveTransferProgress(progress)
}

// TransferProgress is short for [Directory.TransferProgress].
func (r *Ranges) TransferProgress() (progress []byte, age time.Duration) {
	return r.dir.TransferProgress()
}
