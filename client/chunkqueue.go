package client

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/txn"
)

const (
	// chunksInFlight is how many chunks a client stores at a time for each set of replicas. Together
	// the chunks are one and a half times the size of the send window (the limit on unacknowledged
	// bytes), so the network stays busy while the next chunk is being hashed.
	chunksInFlight = txn.DefaultWindow / foci.MaxPayload * 3 / 2

	// chunksPerRound is how many chunks an upload stores before it moves to the back of the client's
	// upload queue, so that a huge upload does not starve other uploads.
	chunksPerRound = 16

	// maxUnqueuedChunk is the size up to which an upload's first chunk skips the queue in a coded bucket. The queue
	// counts chunks, not bytes, so queueing small chunks would limit the concurrency of small puts too much.
	maxUnqueuedChunk = 1 << 20
)

// chunkQueue is the queue in which a client's chunks wait to be sent. It makes a [txn.Line] safe for
// concurrent use. The Ref of each [txn.Place] is a Go channel that is closed when the chunk may be
// sent.
type chunkQueue struct {
	mu   sync.Mutex
	line txn.Line // guarded by mu
}

// step applies an event to the queue under the lock. The event function returns the chunks that may
// be sent next, and step wakes their goroutines. The result is the time at which the queue's next
// timer tick is due.
func (l *chunkQueue) step(event func(*txn.Line) []*txn.Place) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range event(&l.line) {
		close(p.Ref.(chan struct{}))
	}
	return l.line.Due()
}

// chunkPermit allows its holder to send one chunk.
type chunkPermit struct {
	client   *Client
	place    txn.Place
	deadline time.Duration // deadline is the deadline of the chunk's transaction.
}

// release gives up the permit, so that a waiting chunk can be sent. The stored argument reports
// whether this chunk was stored.
func (t *chunkPermit) release(stored bool) {
	t.client.chunkQueue.step(func(l *txn.Line) []*txn.Place { return l.Leave(t.client.peer.Now(), &t.place, stored) })
}

var errChunkQueueTimeout = &foci.Error{
	Kind: foci.Busy, Msg: "the upload timed out while it waited behind earlier uploads of this client; the object is unchanged",
	Fix: "run fewer uploads at a time, or increase the timeout",
}

// awaitPermit waits until a chunk of size bytes may be sent. If the caller has set a timeout, the
// wait counts against that timeout. The default timeout starts only after the wait.
func (u *chunkWriter) awaitPermit(index uint32, size int64) (*chunkPermit, error) {
	c, ready := u.client, make(chan struct{})
	// Waiting counts against an explicit timeout, so uploads with such a timeout move to the back of
	// the queue more often. This keeps each wait short.
	if index%chunksPerRound == 0 || u.fixedTimeout && u.opts.Timeout > 0 && index%chunkWindow == 0 {
		u.queuedAt = c.peer.Now()
	}
	t := &chunkPermit{client: c, place: txn.Place{Since: u.queuedAt, Ref: ready}, deadline: u.deadline(u.ctx)}
	if size <= operation.LongPayload || index == 0 && size <= maxUnqueuedChunk && u.isCoding(u.name) {
		return t, nil
	}
	snapshot := c.layout.Load()
	limit := chunksInFlight * max(1, len(snapshot.Nodes)/max(1, len(snapshot.GroupsOf(u.name.Bucket))))
	limit = max(limit, chunkWindow+c.peer.UploadLoans().Limit())
	due := c.chunkQueue.step(func(l *txn.Line) []*txn.Place {
		if l.Join(c.peer.Now(), &t.place, limit) {
			return []*txn.Place{&t.place}
		}
		return nil
	})
	if err := u.waitInQueue(t, ready, due); err != nil {
		t.release(false)
		return nil, err
	}
	if !u.fixedTimeout {
		t.deadline = u.deadline(u.ctx)
	}
	return t, nil
}

// waitInQueue waits until ready is closed, and meanwhile runs the chunk queue's timer ticks when they
// are due.
func (u *chunkWriter) waitInQueue(t *chunkPermit, ready <-chan struct{}, due time.Duration) error {
	now := u.client.peer.Now
	for {
		if u.fixedTimeout {
			due = min(due, t.deadline)
		}
		select {
		case <-ready:
			return nil
		case err := <-u.failed:
			return err
		case <-u.ctx.Done():
			return uploadCanceled(u.ctx)
		case <-time.After(due - now()):
		}
		if u.fixedTimeout && now() >= t.deadline {
			return errChunkQueueTimeout
		}
		due = u.client.chunkQueue.step(func(l *txn.Line) []*txn.Place { return l.Tick(now()) })
	}
}

func uploadCanceled(ctx context.Context) error {
	return foci.Errorf(foci.Canceled, "canceled before all chunks were stored, the object is unchanged: %w", context.Cause(ctx))
}
