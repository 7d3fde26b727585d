package health

import (
	"log/slog"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/space"
)

// Monitor tracks whether the backend can accept writes, and why not. It is safe for concurrent use.
type Monitor struct {
	dir     string
	log     *slog.Logger
	reader  *reader.Reader
	disk    *space.Disk
	closing <-chan struct{}

	stopped  atomic.Pointer[foci.Error] // why the backend is read-only until it is reopened
	inMemory atomic.Pointer[foci.Error] // why writes are rejected after a start on a full disk
}

// New returns a monitor for the backend in dir. The channel closing must be closed when the backend
// begins to close.
func New(dir string, rd *reader.Reader, disk *space.Disk, log *slog.Logger, closing <-chan struct{}) *Monitor {
	return &Monitor{dir: dir, log: log, reader: rd, disk: disk, closing: closing}
}

// WriteRefusal returns the reason why the backend rejects records, or nil if it accepts them.
func (h *Monitor) WriteRefusal() error {
	if err := h.CommitterError(); err != nil {
		return err
	}
	return h.indexRefusal()
}

// CompactionRefusal is like [Monitor.WriteRefusal], but ignores [Monitor.BeginInMemory], because the compactor
// starts before [Monitor.EndInMemory] is called.
func (h *Monitor) CompactionRefusal() error {
	if e := h.stopped.Load(); e != nil {
		return e
	}
	return h.indexRefusal()
}

func (h *Monitor) indexRefusal() error {
	if why := h.reader.Index().Trouble(); why != "" {
		return h.IndexTrouble(why)
	}
	if h.reader.Index().IsFull() {
		return h.IndexFull()
	}
	return nil
}

// CommitterError returns an error if no committer is accepting items.
func (h *Monitor) CommitterError() error {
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
func (h *Monitor) BeginInMemory() error {
	why := h.noSpace("the disk is full, or index files cannot be created on it")
	h.inMemory.Store(why)
	return why
}

// EndInMemory undoes [Monitor.BeginInMemory].
func (h *Monitor) EndInMemory() { h.inMemory.Store(nil) }

// IndexFull returns the error for an index that is waiting for disk space.
func (h *Monitor) IndexFull() *foci.Error {
	return h.noSpace("the disk is full, and the index is waiting for space")
}

// noSpace returns the error for a full disk. The backend accepts records again once there is space.
func (h *Monitor) noSpace(why string) *foci.Error {
	e := h.IndexTrouble(why)
	e.Err = foci.Cause(foci.ErrNoSpace)
	return h.disk.Explain(e)
}

// IndexTrouble returns the error for an index that cannot be written. A full disk is only one
// possible reason.
func (h *Monitor) IndexTrouble(why string) *foci.Error {
	return &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: h.dir, Msg: why,
		Fix: "free space on the disk; writes then resume automatically",
	}
}

// Stop makes the backend read-only until it is reopened. It returns the first reason given.
func (h *Monitor) Stop(why *foci.Error) error {
	if h.stopped.CompareAndSwap(nil, why) {
		h.log.Error("backend is read-only", "err", why)
	}
	return h.stopped.Load()
}

// FlushIndex makes the index durable, so that deleted rows cannot reappear and no row on disk
// points into a removed segment. It returns early if the index fails or runs out of space.
func (h *Monitor) FlushIndex() error {
	x := h.reader.Index()
	ended := make(chan error, 1)
	go func() { ended <- x.Flush() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-x.Gone():
			return h.IndexTrouble(index.ErrGone.Error())
		case <-x.Full():
			return h.IndexFull()
		case <-h.closing:
			return reader.Closed()
		}
	}
}
