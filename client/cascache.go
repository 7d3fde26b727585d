package client

import (
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
)

// casCache caches the state that the client's last compare-and-set left on each object (see
// [paxos.Proposer.Last]). Each entry is used by at most one later write.
type casCache struct {
	mu  sync.Mutex // guards the field below
	all map[foci.ID]paxos.Last
}

// maxCASCache limits the size of casCache. A cache miss costs one extra round trip. An entry takes about
// 1 KiB, or 16 KiB with the longest metadata.
const maxCASCache = 1024

// take removes and returns an object's entry, or returns the zero value if there is none.
func (l *casCache) take(id foci.ID) paxos.Last {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.all[id]
	delete(l.all, id)
	return last
}

// store stores an object's entry, and evicts an arbitrary entry if the cache is full.
func (l *casCache) store(id foci.ID, last paxos.Last) {
	if last.Promises == nil && !last.Lost {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all == nil {
		l.all = map[foci.ID]paxos.Last{}
	}
	for other := range l.all {
		if len(l.all) < maxCASCache {
			break
		}
		delete(l.all, other)
	}
	l.all[id] = last
}
