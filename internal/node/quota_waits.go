package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
)

// minRoundPause limits the rate of the rounds of refreshes that writes request.
const minRoundPause = 50 * time.Millisecond

// refreshQueue batches the requests to refresh the usage of buckets or prefixes. A request is served by a refresh that
// begins after the request, so the refresh includes every delete that had finished by then.
type refreshQueue struct {
	woken chan struct{} // woken starts a round of refreshes.

	mu sync.Mutex // mu guards the fields below.
	// due holds the names that wait for a refresh. Each channel is closed when its refresh has ended.
	due map[string]chan struct{}
	// running holds the names whose refresh is running. Their next refresh must not begin yet.
	running map[string]chan struct{}
}

func newRefreshQueue() *refreshQueue {
	return &refreshQueue{woken: make(chan struct{}, 1), due: map[string]chan struct{}{}, running: map[string]chan struct{}{}}
}

// request queues a refresh of some names, and returns channels that are closed when those refreshes have ended.
func (q *refreshQueue) request(names ...string) (ended []chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, name := range names {
		if q.due[name] == nil {
			q.due[name] = make(chan struct{})
		}
		ended = append(ended, q.due[name])
		q.wake()
	}
	return ended
}

func (q *refreshQueue) wake() {
	wait.Signal(q.woken)
}

// begin returns the names whose refresh begins. The caller must call [refreshQueue.end] for each of them.
func (q *refreshQueue) begin() (names []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for name, ended := range q.due {
		if q.running[name] == nil {
			q.running[name], names = ended, append(names, name)
			delete(q.due, name)
		}
	}
	return names
}

// end releases the requests that wait for a refresh, which may have failed.
func (q *refreshQueue) end(name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	close(q.running[name])
	delete(q.running, name)
	if q.due[name] != nil {
		q.wake()
	}
}

// deleteWait limits the wait for a backend's deletes. It is shorter than quotaTimeout, so that a refresh still gets the
// backend's response in time.
const deleteWait = quotaTimeout / 2

// pendingDeletes tracks the deletes under a quota that each backend has received and not yet stored. The zero value is empty.
type pendingDeletes struct {
	mu  sync.Mutex
	all map[chan struct{}]foci.BackendID // Each channel is closed when its delete has succeeded or failed.
}

// begin notes a delete. Call the returned function once, when the delete has succeeded or failed.
func (p *pendingDeletes) begin(b foci.BackendID) (end func()) {
	ended := make(chan struct{})
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[chan struct{}]foci.BackendID{}
	}
	p.all[ended] = b
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.all, ended)
		close(ended)
	}
}

// of returns a channel for each unfinished delete that a backend has received so far.
func (p *pendingDeletes) of(b foci.BackendID) []chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(p.all)), func(ended chan struct{}) bool { return p.all[ended] != b })
}

// awaitDeletes returns when the deletes from [pendingDeletes.of] have ended, or after [deleteWait].
func awaitDeletes(ctx context.Context, pending []chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, deleteWait)
	defer cancel()
	awaitAll(ctx, pending)
}

// awaitAll returns when all channels are closed, or when ctx ends.
func awaitAll(ctx context.Context, channels []chan struct{}) {
	for _, closed := range channels {
		select {
		case <-closed:
		case <-ctx.Done():
		}
	}
}
