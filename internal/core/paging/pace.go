package paging

import (
	"slices"
	"time"
)

const (
	// minHedge is the shortest hedging delay for a fetch. Bodies take longer than version queries and
	// cost more to send twice.
	minHedge = 500 * time.Millisecond
	// maxHedge is the longest hedging delay for a fetch. A response that trickles in is hedged after nine
	// delays, which must leave time for another group within the default timeout of 30 s.
	maxHedge = 2 * time.Second
	// minSample is the smallest body whose transfer time depends more on bandwidth than on latency.
	minSample = 1 << 20
)

// Pace derives the hedging delay for fetches from the duration of a client's recent large fetches.
//
// Hedging helps when one replica is slower than the others. If every fetch is slow, the client's link
// or the whole cluster is saturated, and a second request only takes bandwidth from the first. The
// delay therefore grows with the median duration, which a single slow replica does not raise.
//
// The zero value is ready to use.
type Pace struct {
	recent [7]time.Duration
	count  uint64 // count is the number of samples so far.
}

// Observe records that a fetch returned a body of size bytes after the given time.
func (p *Pace) Observe(size int, took time.Duration) {
	if size >= minSample {
		p.recent[p.count%uint64(len(p.recent))] = took
		p.count++
	}
}

// Hedge returns how long a fetch may receive nothing before another group is asked too.
func (p *Pace) Hedge() time.Duration {
	if p.count == 0 {
		return minHedge
	}
	sorted := p.recent
	n := min(p.count, uint64(len(sorted)))
	slices.Sort(sorted[:n])
	return min(max(sorted[(n-1)/2]/2, minHedge), maxHedge)
}
