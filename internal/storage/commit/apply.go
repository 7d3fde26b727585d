package commit

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/sums"
)

// applier applies committed batches to the index and reports the outcome to their callers.
type applier struct {
	opts      *Config
	queue     *Queue
	health    *health.Monitor
	visible   *reader.Visible
	sums      *sums.Sets
	dir       *datadir.Dir
	manifests *history.ManifestTracker
}

// apply applies a batch to the index, which makes it visible. It blocks while the disk is full,
// and may never return if the index fails during the call.
func (a *applier) apply(batch *commitBatch) error {
	t := a.visible.Totals()
	t.Add(batch.totals)
	if err := batch.rows.SetMeta(&index.Meta{Cursor: batch.end, Totals: t, Epoch: batch.epoch, Watermarks: batch.watermarks}); err != nil {
		return err
	}
	if err := a.sums.Enter(batch.changes, batch.end, batch.rows.Commit); err != nil {
		return err
	}
	a.visible.SetBatch(batch.number)
	_ = batch.rows.Close() // Close returns the rows to their pool
	a.visible.Advance(t, batch.live, batch.end)
	a.dir.SetVisibleEnd(batch.end)
	a.visible.SetCutoffs(batch.watermarks, batch.epoch)
	return nil
}

// settle reports a batch's outcome to its callers. An index error makes the backend read-only.
func (a *applier) settle(batch *commitBatch, err error) {
	if err != nil {
		err = a.health.Stop(&foci.Error{
			Kind: foci.ReadOnly, Op: "index", Where: a.opts.Dir, Msg: "writes are rejected", Err: err,
			Fix: "restart the node: the records in the log will be indexed again",
		})
	}
	a.answer(batch, err)
}

// answer runs the callbacks of the batch, at most once. Callers that sent a duplicate of a record in the batch get the
// same result. If the batch succeeded, their callbacks get true for the dup argument.
func (a *applier) answer(batch *commitBatch, err error) {
	batch.mu.Lock()
	first := !batch.finished
	batch.finished = true
	if first || err == nil {
		batch.err = err
	}
	if first {
		a.queue.finish(batch.items...)
		a.queue.finish(batch.duplicates...)
	}
	batch.mu.Unlock()
	if !first {
		a.manifests.StoredLate()
		return
	}
	for i := range batch.items {
		it := &batch.items[i]
		if it.Store != nil {
			a.manifests.Stored(it.Store, it.mayExpire, it.replacesForm)
		}
		if it.Store != nil && err == nil {
			a.announce(it)
		}
		it.Done(false, err)
	}
	for i := range batch.duplicates {
		batch.duplicates[i].Done(err == nil, err)
	}
}

// announce reports a write that has become visible to the backend's observers.
func (a *applier) announce(it *Item) {
	r := it.objectRecord()
	if a.opts.Changed != nil && !it.replacesForm {
		a.opts.Changed(r.ID, r.Version)
	}
	a.opts.Stored(r)
}
