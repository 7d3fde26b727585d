package store

import (
	"log/slog"
	"sync/atomic"

	"github.com/foci-store/foci/internal/storage/index"
)

// Ranges handles token ranges that change owner. It saves the progress of a range
// transfer to this backend, and deletes the ranges that have moved to other backends.
type Ranges struct {
	reader     *reader
	health     *health
	opts       *Options
	log        *slog.Logger
	queue      *queue
	dir        *Directory
	compaction *Compaction
	heads      *headTracker
	closing    <-chan struct{}

	sweptAt           atomic.Uint64 // sweptAt is the result of SweptAt.
	hasUnflushedDrops atomic.Bool   // hasUnflushedDrops reports that a crash could undo deletions of a sweep.

	forgotten     atomic.Pointer[index.Forgotten]      // ranges that Forget has deleted
	forgottenFile atomic.Pointer[forgottenRanges]      // content of left.json, for index rebuilds; nil: none
	progress      atomic.Pointer[transferProgressJSON] // progress saved since Open; nil: none
}
