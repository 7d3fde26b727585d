package store

import (
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// enter applies a batch to the index, which makes it visible. It blocks while the disk is full,
// and may never return if the index fails during the call.
func (b *Backend) enter(batch *commitBatch) error {
	t := b.totals.load()
	t.Add(batch.totals)
	if err := batch.rows.SetMeta(&index.Meta{Cursor: batch.end, Totals: t, Epoch: batch.epoch, Watermarks: batch.watermarks}); err != nil {
		return err
	}
	if err := b.sums.Enter(batch.changes, batch.end, batch.rows.Commit); err != nil {
		return err
	}
	b.visibleBatch.Store(batch.number)
	_ = batch.rows.Close() // Close returns the rows to their pool
	b.totals.store(t)
	b.live.change(batch.live)
	b.visibleSegment.Store(batch.end.Segment)
	b.visibleBytes.Store(uint64(batch.end.Offset))
	end := batch.end
	b.dir.reached.Store(&end)
	f := batch.watermarks // copied because the batch is reused
	b.watermarks.Store(&f)
	b.epoch.Store(uint64(batch.epoch))
	return nil
}

// settle reports a batch's outcome to its callers. An index error makes the backend read-only.
func (b *Backend) settle(batch *commitBatch, err error) {
	if err != nil {
		err = b.stop(&foci.Error{
			Kind: foci.ReadOnly, Op: "index", Where: b.opts.Dir, Msg: "writes are rejected", Err: err,
			Fix: "restart the node: the records in the log will be indexed again",
		})
	}
	b.answer(batch, err)
}

// answer runs the callbacks of the batch, at most once. Callers that sent a duplicate of one of
// its records get the same result, with dup set on success.
func (b *Backend) answer(batch *commitBatch, err error) {
	batch.mu.Lock()
	first := !batch.finished
	batch.finished = true
	if first || err == nil {
		batch.err = err
	}
	if first {
		b.queue.finish(batch.items...)
		b.queue.finish(batch.again...)
	}
	batch.mu.Unlock()
	if !first {
		return
	}
	for i := range batch.items {
		if s := batch.items[i].store; s != nil && err == nil && b.opts.Changed != nil {
			b.opts.Changed(s.Record.ID, s.Record.Version)
		}
		batch.items[i].done(false, err)
	}
	for i := range batch.again {
		batch.again[i].done(err == nil, err)
	}
}

// sharedTotals are written by one goroutine and read by any.
type sharedTotals struct{ records, objects, bytes atomic.Uint64 }

func (s *sharedTotals) load() index.Totals {
	return index.Totals{Records: s.records.Load(), Objects: s.objects.Load(), Bytes: s.bytes.Load()}
}

func (s *sharedTotals) store(t index.Totals) {
	s.records.Store(t.Records)
	s.objects.Store(t.Objects)
	s.bytes.Store(t.Bytes)
}
