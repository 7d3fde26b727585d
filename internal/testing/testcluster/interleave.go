package testcluster

import (
	"sync"

	"github.com/foci-store/foci/internal/cluster/peer"
)

// AfterFirstStat returns a view of a session that calls f when its first Stat or Get has its result. No such read returns
// before f has returned. A test can therefore run a write between two reads of one operation.
func AfterFirstStat[S peer.Scoped[S]](session S, f func()) S {
	w := &peer.Watch{AfterRead: sync.OnceFunc(f)}
	w.Seal() // A sealed Watch that has recorded no reads adds no condition to writes.
	return peer.With(session, peer.Options{Watch: w})
}
