package rebalance

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// maxBatchRecords is the number of records in a full commit batch.
	maxBatchRecords = 1024
	// refusedRetry is the pause before retrying a record that the backend has temporarily refused.
	refusedRetry = 10 * time.Millisecond
)

// fetchedRecord is a record on its way from an old owner to the local backend.
type fetchedRecord struct {
	store *wire.Store
	isNew bool // isNew is the value of [rangetransfer.Missing.IsNew].
}

func (r *fetchedRecord) cost() int64 { return int64(len(r.store.Record.Payload)) + headerCost }

// batchWriter stores the records of concurrent prefills in large batches.
type batchWriter struct {
	*puller
	advanced func(records int) // advanced receives the running total after each batch that has added records.
	records  int               // records counts the added records.
	moved    int               // moved counts the new objects.

	pending []fetchedRecord
}

// run stores the records from a channel until the channel is closed.
func (w *batchWriter) run(ctx context.Context, fetched <-chan []fetchedRecord) error {
	for open := true; open; {
		var records []fetchedRecord
		records, open = <-fetched
		w.pending = append(w.pending, records...)
		for len(w.pending) > 0 {
			n, isFull := w.nextBatch()
			if !isFull && open {
				break
			}
			if err := w.write(ctx, w.pending[:n]); err != nil {
				return err
			}
			clear(w.pending[:n])
			w.pending = w.pending[n:]
		}
	}
	return nil
}

// nextBatch returns the number of pending records in the next batch, and whether the batch has no room for more.
func (w *batchWriter) nextBatch() (n int, isFull bool) {
	room := w.pace.StepBytes()
	for ; n < min(len(w.pending), maxBatchRecords) && room > 0; n++ {
		room -= w.pending[n].cost()
	}
	return n, n == maxBatchRecords || room <= 0
}

// write stores a batch. It retries a record if the backend has refused it because its queue was full, or because its
// watermark has risen; see [puller.putBelowWatermark].
func (w *batchWriter) write(ctx context.Context, batch []fetchedRecord) error {
	for {
		added := false
		err := w.pace.Do(ctx, func() (bytes int64, err error) {
			bytes, batch, err = w.put(batch)
			added = bytes > 0
			return bytes, err
		})
		if added {
			w.advanced(w.records)
		}
		if err != nil || len(batch) == 0 {
			return err
		}
		if err := pause(ctx, refusedRetry); err != nil {
			return err
		}
	}
}

// put stores records, and returns the cost of the added records and the records to store again. It fails only if the
// backend accepts no writes. The pulls deal with the errors of single records.
func (w *batchWriter) put(batch []fetchedRecord) (added int64, again []fetchedRecord, err error) {
	stores := make([]*wire.Store, len(batch))
	for i := range batch {
		stores[i] = batch[i].store
		stores[i].Watermark = w.to.Watermark(stores[i].Record.ID)
	}
	for i, result := range w.to.PutAll(stores) {
		if result.Err == nil {
			if !result.Dup {
				added += batch[i].cost()
				w.countAdded(&batch[i])
			}
			continue
		}
		switch foci.KindOf(result.Err) {
		case foci.Busy, foci.BelowWatermark:
			again = append(again, batch[i])
		case foci.ReadOnly, foci.NotReady, foci.Closed, foci.StaleLayout:
			err = result.Err
		}
	}
	return added, again, err
}

func (w *batchWriter) countAdded(r *fetchedRecord) {
	w.records++
	if w.merger != nil {
		w.merger.bytes.Add(int64(r.store.Record.Length))
	}
	if r.isNew {
		w.moved++
		w.count.Add(1)
	}
}
