package store

import (
	"log/slog"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// health tracks whether the backend can accept writes, and why not. It is safe for concurrent use.
type health struct {
	dir     string
	log     *slog.Logger
	reader  *reader
	closing <-chan struct{}

	stopped  atomic.Pointer[foci.Error] // why the backend is read-only until it is reopened
	inMemory atomic.Pointer[foci.Error] // why writes are rejected after a start on a full disk
}

// newHealth returns the health of the backend in dir. The channel closing must be closed when the backend
// begins to close.
func newHealth(dir string, rd *reader, log *slog.Logger, closing <-chan struct{}) *health {
	return &health{dir: dir, log: log, reader: rd, closing: closing}
}

// writeRefusal returns the reason why the backend rejects records, or nil if it accepts them.
func (h *health) writeRefusal() error {
	if err := h.committerError(); err != nil {
		return err
	}
	return h.indexRefusal()
}

// CompactionRefusal is like [health.writeRefusal] for the compactor, which starts before [health.EndInMemory].
func (h *health) CompactionRefusal() error {
	if e := h.stopped.Load(); e != nil {
		return e
	}
	return h.indexRefusal()
}

func (h *health) indexRefusal() error {
	if why := h.reader.Index().Trouble(); why != "" {
		return h.indexTrouble(why)
	}
	if h.reader.Index().IsFull() {
		return h.IndexFull()
	}
	return nil
}

// committerError returns an error if no committer is accepting items.
func (h *health) committerError() error {
	if h.reader.NotReady() != nil {
		return h.reader.NotReady()
	}
	if e := h.stopped.Load(); e != nil {
		return e
	}
	if e := h.inMemory.Load(); e != nil {
		return e
	}
	return nil
}

// BeginInMemory rejects writes while the index keeps its changes in memory, and returns the reason.
func (h *health) BeginInMemory() error {
	why := h.noSpace("the disk is full, or index files cannot be created on it")
	h.inMemory.Store(why)
	return why
}

// EndInMemory undoes [health.BeginInMemory].
func (h *health) EndInMemory() { h.inMemory.Store(nil) }

// IndexFull returns the error for an index that is waiting for disk space.
func (h *health) IndexFull() *foci.Error {
	return h.noSpace("the disk is full, and the index is waiting for space")
}

// noSpace returns the error for a full disk. The backend accepts records again once there is space.
func (h *health) noSpace(why string) *foci.Error {
	e := h.indexTrouble(why)
	e.Err = foci.Cause(foci.ErrNoSpace)
	return e
}

// indexTrouble returns the error for an index that cannot be written. A full disk is only one
// possible reason.
func (h *health) indexTrouble(why string) *foci.Error {
	return &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: h.dir, Msg: why,
		Fix: "free space on the disk; writes then resume automatically",
	}
}

// stop makes the backend read-only until it is reopened. It returns the first reason given.
func (h *health) stop(why *foci.Error) error {
	if h.stopped.CompareAndSwap(nil, why) {
		h.log.Error("backend is read-only", "err", why)
	}
	return h.stopped.Load()
}

// flushIndex makes the index durable, so that deleted rows cannot reappear and no row on disk
// points into a removed segment. It returns early if the index fails or runs out of space.
func (h *health) flushIndex() error {
	x := h.reader.Index()
	ended := make(chan error, 1)
	go func() { ended <- x.Flush() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-x.Gone():
			return h.indexTrouble(index.ErrGone.Error())
		case <-x.Full():
			return h.IndexFull()
		case <-h.closing:
			return errClosed()
		}
	}
}
