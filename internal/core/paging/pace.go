package paging

import (
	"slices"
	"time"
)

const (
	// minHedge is the shortest hedging delay for a fetch. Bodies take longer than version queries and
	// cost more to send twice.
	minHedge = 500 * time.Millisecond
	// maxHedge is the longest hedging delay for a fetch.
	maxHedge = 2 * time.Second
	// hedgesPerTimeout limits the delay to a fraction of the time until the deadline. A response that
	// arrives slowly is hedged only after nine delays, and the next group needs the remaining time.
	hedgesPerTimeout = 15
	// sampleLife is how long the samples stay valid after the latest large fetch. Small fetches add no
	// samples, so without an expiry they would keep using a long delay after an overload has ended.
	sampleLife = time.Minute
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
	recent  [7]time.Duration
	count   uint64        // count is the number of samples so far.
	expires time.Duration // expires is the time after which the samples are outdated.
}

// Observe records that a group returned a body of size bytes. The took argument must be the time of
// that group alone. If it included the wait for a slow group, each delay would lengthen the next one.
func (p *Pace) Observe(now time.Duration, size int, took time.Duration) {
	if size < minSample {
		return
	}
	if now-took > p.expires {
		p.count = 0
	}
	p.recent[p.count%uint64(len(p.recent))] = took
	p.count, p.expires = p.count+1, now+sampleLife
}

// Hedge returns how long a fetch with the given deadline may receive nothing before another group is
// asked too.
func (p *Pace) Hedge(now, deadline time.Duration) time.Duration {
	if p.count == 0 || now > p.expires {
		return minHedge
	}
	sorted := p.recent
	n := min(p.count, uint64(len(sorted)))
	slices.Sort(sorted[:n])
	return max(min(sorted[(n-1)/2]/2, maxHedge, (deadline-now)/hedgesPerTimeout), minHedge)
}
