package store

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
)

// commit queues a control record and waits until it is durable. A seal is queued even while the
// index waits for space: the seal must take effect after the writes that were queued earlier.
func (q *queue) commit(it item) error {
	check := q.health.writeRefusal
	if it.seal != nil {
		check = q.health.committerError
	}
	if err := check(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	it.done = func(_ bool, err error) { ended <- err }
	if err := q.put(it); err != nil {
		return err
	}
	return <-ended
}

// commitAll queues items with the send function, and waits for their results.
func commitAll(send func(item) error, items ...item) (err error) {
	ended, sent := make(chan error, len(items)), 0
	for _, it := range items {
		it.done = func(_ bool, err error) { ended <- err }
		if err = send(it); err != nil {
			break
		}
		sent++
	}
	for range sent {
		err = cmp.Or(err, <-ended)
	}
	return err
}

// SealSegment begins a new segment, unless the open segment is empty.
func (q *queue) SealSegment() error {
	return q.commit(item{rec: &segment.Record{Kind: segment.Mark}, reserved: true, newSegment: true})
}

// MarkSwept records in the index that a sweep for the given epoch has ended.
func (q *queue) MarkSwept(epoch foci.Epoch) error {
	return q.commit(item{rec: &segment.Record{Kind: segment.Mark}, sweptAt: epoch, reserved: true})
}

// AwaitAdmitted waits until the index has all writes that were admitted earlier. It needs no disk space.
func (q *queue) AwaitAdmitted() error {
	return q.commit(epochItem(0, func(uint64) foci.Epoch { return 0 })) // Every log has reached epoch 0.
}

// fullQueueRetryDelay is how long background work waits before it retries when the queue is full.
const fullQueueRetryDelay = 5 * time.Millisecond

// PutWhenRoom is like [queue.put], but waits while the queue has no room. It fails with Canceled if ctx ends, and with
// Closed if the channel closing is closed.
func (q *queue) PutWhenRoom(ctx context.Context, it item, closing <-chan struct{}) error {
	for {
		if err := ctx.Err(); err != nil {
			return foci.Errorf(foci.Canceled, "%w", err)
		}
		if err := q.put(it); foci.KindOf(err) != foci.Busy {
			return err
		}
		if !sleep(fullQueueRetryDelay, closing) {
			return errClosed()
		}
	}
}
