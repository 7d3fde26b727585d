package metrics

import (
	"context"
	"sync"
	"time"
)

const (
	// readWait keeps a cluster without a quorum from delaying a node's other metrics.
	readWait     = 100 * time.Millisecond
	maxResultAge = 5 * time.Minute
)

// clusterReader reads facts about the whole cluster in the background, one read at a time. Only a scrape starts a read.
type clusterReader[T any] struct {
	timeout time.Duration
	// interval is the shortest time from the start of a successful read to the next read.
	interval time.Duration

	mu      sync.Mutex
	running chan struct{} // running is closed when the current read ends. It is nil between reads.
	result  T
	readAt  time.Time // readAt is when the last finished read began, or zero if that read failed.
}

// read returns the result of fetch. If fetching takes longer than readWait, it returns the previous result and its age.
func (r *clusterReader[T]) read(fetch func(context.Context) (T, error)) (result T, age time.Duration, readable bool) {
	r.mu.Lock()
	if r.running == nil && time.Since(r.readAt) >= r.interval {
		r.running = make(chan struct{})
		go r.refresh(fetch)
	}
	done, isFresh := r.running, false
	r.mu.Unlock()
	if done != nil {
		select {
		case <-done:
			isFresh = true
		case <-time.After(readWait):
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !isFresh {
		age = time.Since(r.readAt)
	}
	if r.readAt.IsZero() || age > maxResultAge {
		return result, 0, false
	}
	return r.result, age, true
}

func (r *clusterReader[T]) refresh(fetch func(context.Context) (T, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	began := time.Now()
	result, err := fetch(ctx)
	if err != nil {
		began = time.Time{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.running)
	r.result, r.readAt, r.running = result, began, nil
}
