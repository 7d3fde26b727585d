package latency

import (
	"sync"
	"time"
)

// MaxKeys is the maximum number of histograms in a Keyed. Durations for additional keys are
// ignored.
const MaxKeys = 4096

// Keyed holds one histogram per key. Its zero value is empty and ready for use.
type Keyed[K comparable] struct {
	mu  sync.Mutex
	all map[K]*Histogram // guarded by mu
}

// Observe records one duration in the histogram for key.
func (k *Keyed[K]) Observe(key K, d time.Duration) {
	if h := k.histogram(key); h != nil {
		h.Observe(d)
	}
}

func (k *Keyed[K]) histogram(key K) *Histogram {
	k.mu.Lock()
	defer k.mu.Unlock()
	h := k.all[key]
	if h == nil && len(k.all) < MaxKeys {
		if k.all == nil {
			k.all = map[K]*Histogram{}
		}
		h = new(Histogram)
		k.all[key] = h
	}
	return h
}

// Counts returns a snapshot of each histogram.
func (k *Keyed[K]) Counts() map[K]Counts {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := make(map[K]Counts, len(k.all))
	for key, h := range k.all {
		all[key] = h.Counts()
	}
	return all
}
