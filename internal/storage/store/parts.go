package store

import (
	"github.com/foci-store/foci/internal/storage/index"
)

// connectParts gives each part its dependencies. Open calls it before any goroutine starts.
func (b *Backend) connectParts() {
	rd, h := &b.reader, &b.health
	if rd.keys = b.opts.Keys; rd.keys == nil {
		rd.keys = noKeys{}
	}
	b.health = health{opts: &b.opts, log: b.log, reader: rd, closing: b.closing}
	heads := &headTracker{opts: &b.opts}
	heads.lastRemoval.Store(b.opts.Now()) // the previous run may have left work behind
	heads.freedSince.Store(b.opts.Now())
	b.history = historyPolicy{heads: heads, opts: &b.opts, reader: rd, dir: &b.dir, ranges: &b.ranges}
	b.seals = sealer{queue: b.queue, health: h}
	destroyed := &destroyedList{opts: &b.opts}
	b.watermarks = WatermarkStore{visible: &b.visible, queue: b.queue, health: h, destroyed: destroyed}
	b.garbage = Garbage{
		reader: rd, queue: b.queue, history: &b.history, watermarks: &b.watermarks, compaction: &b.compaction, heads: heads,
		listings: new(headListings), destroyed: destroyed,
	}
	b.ranges = Ranges{reader: rd, health: h, opts: &b.opts, log: b.log, queue: b.queue, dir: &b.dir, compaction: &b.compaction, heads: heads, closing: b.closing}

	// These parts may already hold state, so they are not replaced.
	b.promises.opts = &b.opts
	b.hints.id, b.hints.reader, b.hints.health, b.hints.queue = b.id, rd, h, b.queue
	b.dir.health, b.dir.opts, b.dir.log = h, &b.opts, b.log
	b.compaction.id, b.compaction.reader, b.compaction.health = b.id, rd, h
	b.integrity.id, b.integrity.reader, b.integrity.health = b.id, rd, h
	b.integrity.queue, b.integrity.compaction, b.integrity.forms = b.queue, &b.compaction, &b.forms
	b.forms.opts, b.forms.reader, b.forms.dir, b.forms.bad = &b.opts, rd, &b.dir, &b.integrity.bad
}

// newCommitter returns a committer that is connected to the other parts but has no log to write yet.
func (b *Backend) newCommitter() *committer {
	return &committer{
		opts: &b.opts, id: b.id, queue: b.queue, reader: &b.reader, health: &b.health, promises: &b.promises,
		seals: &b.seals, ranges: &b.ranges, compaction: &b.compaction, syncs: &b.syncs, ended: b.ended,
		applier:  &applier{opts: &b.opts, queue: b.queue, health: &b.health, visible: &b.visible, sums: b.sums, dir: &b.dir, heads: b.history.heads, forms: &b.forms},
		returned: make(chan *commitBatch, pipelineDepth),
	}
}

// newReplayer returns a replayer that fills the index x with the rows that p computes.
func (b *Backend) newReplayer(x *index.Index, p *plan) *replayer {
	return &replayer{
		opts: &b.opts, indexOptions: b.indexOptions(), log: b.log, files: b.files, ranges: &b.ranges,
		damage: &b.integrity.bad, closing: b.closing, index: x, plan: p, hasShards: b.forms.HasShards(),
		destroyed: destroyedFilter{list: b.garbage.destroyed},
	}
}

// Watermarks returns the part that reads and raises watermarks.
func (b *Backend) Watermarks() *WatermarkStore { return &b.watermarks }

// Garbage returns the part that serves garbage collection.
func (b *Backend) Garbage() *Garbage { return &b.garbage }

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

// Forms returns the part that lists and reads records in their stored forms.
func (b *Backend) Forms() *Forms { return &b.forms }

// Integrity returns the part that finds and repairs damaged records.
func (b *Backend) Integrity() *Integrity { return &b.integrity }
