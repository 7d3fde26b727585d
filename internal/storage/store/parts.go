package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// host is the interface through which a part accesses its backend.
type host interface {
	ID() foci.BackendID
	// refusal returns why the backend rejects writes: ReadOnly or NotReady. It returns nil if the
	// backend accepts writes.
	refusal() error
	// enterUse keeps the index and the segment files open until leaveUse. It fails with Closed or
	// NotReady.
	enterUse() error
	leaveUse()
	// currentIndex returns the index. Call it between enterUse and leaveUse, because a backend
	// that was opened on a full disk replaces its index.
	currentIndex() *index.Index
}

func (b *Backend) currentIndex() *index.Index { return b.index }

// connectParts gives each part its dependencies. Open calls it before any goroutine starts.
func (b *Backend) connectParts() {
	b.promises.opts = &b.opts
	b.hints.backend, b.hints.queue = b, b.queue
	b.dir.backend, b.dir.opts, b.dir.log = b, &b.opts, b.log
	b.ranges = Ranges{backend: b, opts: &b.opts, log: b.log, queue: b.queue, dir: &b.dir, compaction: &b.compaction, closing: b.closing}
	b.compaction.backend = b
	b.integrity.backend, b.integrity.compaction = b, &b.compaction
	b.integrity.queue, b.integrity.files = b.queue, b.files
}

// Promises returns the backend's compare-and-set promises.
func (b *Backend) Promises() *PromiseStore { return &b.promises }

// Hints returns the backend's hint store.
func (b *Backend) Hints() *HintStore { return &b.hints }

// Directory returns the identity and disk generation of the backend's directory.
func (b *Backend) Directory() *Directory { return &b.dir }

// Ranges returns the part that handles token ranges that move to or from the backend.
func (b *Backend) Ranges() *Ranges { return &b.ranges }

// Compaction returns the controls of the backend's compactor.
func (b *Backend) Compaction() *Compaction { return &b.compaction }

// Integrity returns the part that finds and repairs damaged records.
func (b *Backend) Integrity() *Integrity { return &b.integrity }
