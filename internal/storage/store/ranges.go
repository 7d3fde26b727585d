package store

import (
	"log/slog"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// Ranges handles token ranges that change owner. It saves the progress of a range
// transfer to this backend, and deletes the ranges that have moved to other backends.
type Ranges struct {
	backend    rangesHost
	opts       *Options
	log        *slog.Logger
	queue      *queue
	dir        *Directory
	compaction *Compaction
	closing    <-chan struct{}

	forgotten atomic.Pointer[index.Forgotten] // ranges that Forget has deleted
	left      atomic.Pointer[left]            // content of left.json, for index rebuilds; nil: none
	takeover  atomic.Pointer[takeoverText]    // progress saved since Open; nil: none
}

// rangesHost is the interface through which Ranges accesses its backend.
type rangesHost interface {
	host
	anyRecord(id *foci.ID) (*record.Record, sighting, error)
	flushIndex() error
}
