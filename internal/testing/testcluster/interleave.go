package testcluster

import (
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// AfterFirstStat returns a view of a session that calls f as soon as the first Stat or Get has a result. Every Stat and
// Get waits until f has returned. A test can therefore run a write between two reads of one operation.
func AfterFirstStat[S peer.Scoped[S]](session S, f func()) S {
	var once wait.Once
	w := &peer.Watch{AfterRead: func() { once.Do(f) }}
	w.Seal() // A sealed Watch that has recorded no reads adds no condition to writes.
	return peer.With(session, peer.Options{Watch: w})
}
