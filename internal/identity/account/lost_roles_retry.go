package account

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
)

const (
	maxUnstored         = 4096 // maxUnstored limits the observations that wait for a retry.
	observationInterval = 2 * time.Second
)

// observationQueue stores the observations whose first attempt has failed. Its goroutine runs until the queue is empty
// or the client is closed.
type observationQueue struct {
	users Users

	mu      sync.Mutex
	pending map[string]observation // pending is keyed by owner and lost roles. It is nil unless the goroutine runs. mu guards it.
}

// add queues an observation, unless the queue is full or has a later observation with the same owner and the same lost
// roles.
func (q *observationQueue) add(o observation) {
	key := o.id.Owner() + " " + strings.Join(slices.Sorted(slices.Values(o.person.Lacks)), " ")
	o.late = true
	q.mu.Lock()
	defer q.mu.Unlock()
	old, queued := q.pending[key]
	if queued && old.person.AsOf.After(o.person.AsOf) || !queued && len(q.pending) >= maxUnstored {
		return
	}
	if q.pending == nil {
		q.pending = map[string]observation{}
		go q.run()
	}
	q.pending[key] = o
}

func (q *observationQueue) run() {
	for batch := q.waiting(); batch != nil; batch = q.waiting() {
		select {
		case <-q.users.Client().Done():
			return
		case <-time.After(observationInterval):
		}
		for key, o := range batch {
			lost, err := q.users.storeObservation(context.Background(), o)
			if !lost && errors.Is(err, foci.ErrNoSpace) {
				continue // A full disk may still have room for the new losses in the batch.
			}
			if err != nil {
				break // The remaining observations would probably fail too. The next round uses another random order.
			}
			q.remove(key, o)
		}
	}
}

// waiting returns a copy of the queue. If it returns nil, the goroutine must end.
func (q *observationQueue) waiting() map[string]observation {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) == 0 {
		q.pending = nil
	}
	return maps.Clone(q.pending)
}

// remove takes a stored observation from the queue, unless a later one has replaced it.
func (q *observationQueue) remove(key string, o observation) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending[key].person == o.person {
		delete(q.pending, key)
	}
}
