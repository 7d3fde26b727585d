package store

import (
	"log/slog"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// health tracks whether the backend can accept writes, and why not.
type health struct {
	opts    *Options
	log     *slog.Logger
	reader  *reader
	closing <-chan struct{}

	stopped  atomic.Pointer[foci.Error] // why the backend is read-only until it is reopened
	full     atomic.Pointer[foci.Error] // why the last batch could not be written
	inMemory atomic.Pointer[foci.Error] // why writes are rejected after a start on a full disk
}

// writeRefusal returns the reason why the backend rejects records, or nil if it accepts them.
func (h *health) writeRefusal() error {
	if err := h.committerError(); err != nil {
		return err
	}
	if why := h.reader.index.Trouble(); why != "" {
		return h.indexTrouble(why)
	}
	if h.reader.index.IsFull() {
		return h.noSpace(indexFullMessage)
	}
	return nil
}

// committerError returns an error if no committer is accepting items.
func (h *health) committerError() error {
	if h.reader.notReady != nil {
		return h.reader.notReady
	}
	if e := h.stopped.Load(); e != nil {
		return e
	}
	if e := h.inMemory.Load(); e != nil {
		return e
	}
	return nil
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
		Kind: foci.ReadOnly, Op: "commit", Where: h.opts.Dir, Msg: why,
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

// checkFreeSpace returns an error if a write would leave less than the reserved free space.
func (h *health) checkFreeSpace(bytes int64) error {
	if h.opts.ReserveBytes < 0 {
		return nil
	}
	free, ok := vfs.Free(h.opts.FS, h.opts.Dir)
	if !ok || free >= uint64(bytes+h.opts.ReserveBytes) {
		return nil
	}
	e := &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: h.opts.Dir, Msg: diskFullMessage, Err: foci.Cause(foci.ErrNoSpace),
		Fix: "delete objects and run foci gc, or free space on the disk; writes then resume automatically",
	}
	h.full.Store(e)
	return e
}

// flushIndex makes the index durable, so that deleted rows cannot reappear and no row on disk
// points into a removed segment. It returns early if the index fails or runs out of space.
func (h *health) flushIndex() error {
	x := h.reader.index
	ended := make(chan error, 1)
	go func() { ended <- x.Flush() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-x.Gone():
			return h.indexTrouble(index.ErrGone.Error())
		case <-x.Full():
			return h.noSpace(indexFullMessage)
		case <-h.closing:
			return errClosed()
		}
	}
}
