package node

import (
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// slowRequests runs each slow request, such as a disk read, on its own goroutine, and limits how many
// run at a time.
type slowRequests struct {
	*env
	reads   *slots // one slot per request
	reports *slots // reports has separate slots for status requests, so blocked reads cannot starve them.

	mu  sync.Mutex
	all map[*mesh.Incoming]*slowRequest // guarded by mu
}

func newSlowRequests(e *env) *slowRequests {
	return &slowRequests{env: e, reads: readSlots(maxReads), reports: readSlots(maxReports)}
}

// start serves a slow request, such as a disk read, on its own goroutine. It rejects the request with
// Busy if the limit of concurrent requests is reached.
func (sr *slowRequests) start(in *mesh.Incoming, serve func(*mesh.Incoming)) {
	// A bulk operation of this process, such as a DeleteObjects, sends hundreds of requests at once. Each takes its
	// slot only when it runs, because otherwise the requests that merely wait for a CPU would fill the pool. The
	// process limits its own operations.
	if in.IsLocal() {
		sr.tasks.Go(func() {
			if free, ok := sr.takeSlot(in); ok {
				sr.serve(in, serve, free)
			}
		})
		return
	}
	if free, ok := sr.takeSlot(in); ok {
		sr.tasks.Go(func() { sr.serve(in, serve, free) })
	}
}

// takeSlot takes a slot for a request, or fails the request.
func (sr *slowRequests) takeSlot(in *mesh.Incoming) (free func(), ok bool) {
	pool := sr.reads
	if in.Method == wire.MethodStatus {
		pool = sr.reports
	}
	slot, err := pool.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return nil, false
	}
	return func() { pool.release(slot) }, true
}

// slowRequest is one request that [slowRequests.start] is serving.
type slowRequest struct {
	slot slotHolder
	hold hold // zero until the request has found its backend
}

// serve calls the handler, and then releases the request's slot with the free callback. It releases
// the slot earlier if the request's disk hangs.
func (sr *slowRequests) serve(in *mesh.Incoming, handler func(*mesh.Incoming), free func()) {
	growStack(0)
	if in.Canceled() { // a resend replaced the request, or the requester is gone
		in.Fail(foci.Errorf(foci.Canceled, "the request was canceled"))
		free()
		return
	}
	r := &slowRequest{slot: slotHolder{sync.OnceFunc(free)}}
	sr.mu.Lock()
	if sr.all == nil {
		sr.all = map[*mesh.Incoming]*slowRequest{}
	}
	sr.all[in] = r
	sr.mu.Unlock()

	handler(in)

	sr.mu.Lock()
	delete(sr.all, in)
	h := r.hold
	sr.mu.Unlock()
	if h.disk != nil {
		h.end()
	}
	r.slot.free()
}

// bind records which disk a request is about to use. It ignores requests that occupy no slot.
func (sr *slowRequests) bind(in *mesh.Incoming, b servedBackend) {
	if !in.Method.Row().Slow {
		return
	}
	sr.mu.Lock()
	defer sr.mu.Unlock()
	if r := sr.all[in]; r != nil && r.hold.disk == nil {
		r.hold = hold{b.disk, b.disk.Hold(&r.slot), beginLoad(in, b.Backend)}
	}
}

// slotHolder is a request that uses a disk while the request occupies one of the node's concurrency
// [slots].
type slotHolder struct{ free func() }

// Release frees the slot.
func (h *slotHolder) Release(error) { h.free() }
