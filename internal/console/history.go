package console

import (
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/latency"
)

const (
	maxSamples = 240
	firstWidth = 1500 * time.Millisecond
)

// activity counts the work of nodes.
type activity struct {
	regular, bulk uint64                          // regular and bulk count the requests that were served in these classes.
	written       uint64                          // written counts the bytes appended to the logs, without compaction.
	took          [len(latency.Bounds) + 1]uint64 // took is a histogram of the requests' latencies.
}

func activityOf(n *client.NodeReport) (a activity) {
	for i := range n.Served {
		switch c := &n.Served[i]; c.Class {
		case foci.Reg:
			a.regular += c.Done + c.Failed
		case foci.Bulk:
			a.bulk += c.Done + c.Failed
		default:
			continue // The other classes carry the cluster's own traffic, including the console's polls.
		}
		for j, count := range n.Served[i].Took.Buckets {
			a.took[min(j, len(a.took)-1)] += count
		}
	}
	for i := range n.Backends {
		b := &n.Backends[i]
		a.written += growth(b.Copied, b.LogBytes+b.Freed)
	}
	return a
}

// growth returns how much a counter has grown, or 0 if it has shrunk.
func growth(from, to uint64) uint64 { return to - min(from, to) }

// addGrowth adds the activity between two readings of the same counters.
func (a *activity) addGrowth(from, to *activity) {
	a.regular += growth(from.regular, to.regular)
	a.bulk += growth(from.bulk, to.bulk)
	a.written += growth(from.written, to.written)
	for i := range a.took {
		a.took[i] += growth(from.took[i], to.took[i])
	}
}

// quantile estimates a quantile of the latency in seconds, by interpolation within its bucket of the
// histogram. It returns false if no request was served.
func (a *activity) quantile(q float64) (float64, bool) {
	rank := 0.0
	for _, n := range a.took {
		rank += q * float64(n)
	}
	low := 0.0
	for i, n := range a.took {
		high := latency.Bounds[min(i, len(latency.Bounds)-1)].Seconds()
		if n > 0 && rank <= float64(n) {
			return low + (high-low)*rank/float64(n), true
		}
		rank, low = rank-float64(n), high
	}
	return 0, false
}

// sample describes the cluster during one period.
type sample struct {
	activity
	end    time.Time
	span   time.Duration
	stored uint64 // stored is the size of all logs at the end of the period.
}

// merge extends s by the period that follows it.
func (s *sample) merge(next *sample) {
	s.addGrowth(&activity{}, &next.activity)
	s.end, s.span, s.stored = next.end, s.span+next.span, next.stored
}

// counters is the last report of a node.
type counters struct {
	activity
	incarnation foci.Incarnation
	backends    int
	up          bool
	stored      uint64
}

// history holds the samples since the console started. When it is full, it merges neighboring samples
// and doubles their width, so its memory is bounded. The zero value is ready to use.
type history struct {
	mu      sync.Mutex
	samples []sample                 // guarded by mu
	width   time.Duration            // width is the duration of a complete sample; guarded by mu.
	at      time.Time                // at is the time of the last reports; guarded by mu.
	last    map[foci.NodeID]counters // guarded by mu
}

// add records the activity since the previous call. A node contributes only if it has kept running and
// has the same backends, because its counters are not comparable otherwise.
func (h *history) add(now time.Time, nodes []client.NodeStatus) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !now.After(h.at) {
		return
	}
	s := sample{end: now, span: now.Sub(h.at)}
	next := make(map[foci.NodeID]counters, len(nodes))
	for i := range nodes {
		last := h.last[nodes[i].ID]
		c := counters{stored: last.stored} // The data of a node that is down still exists.
		if n := nodes[i].Node; n != nil {
			c = counters{activity: activityOf(n), incarnation: n.Incarnation, up: true}
			for j := range n.Backends {
				if c.stored += n.Backends[j].LogBytes; n.Backends[j].NotReady == "" {
					c.backends++
				}
			}
			if last.up && last.incarnation == c.incarnation && last.backends == c.backends {
				s.addGrowth(&last.activity, &c.activity)
			}
		}
		next[nodes[i].ID] = c
		s.stored += c.stored
	}
	if !h.at.IsZero() {
		h.append(&s)
	}
	h.at, h.last = now, next
}

func (h *history) append(s *sample) {
	h.width = max(h.width, firstWidth)
	if n := len(h.samples); n > 0 && h.samples[n-1].span < h.width {
		h.samples[n-1].merge(s)
		return
	}
	if len(h.samples) == maxSamples {
		h.width *= 2
		all := h.samples
		h.samples = nil
		for i := range all {
			h.append(&all[i])
		}
		h.append(s)
		return
	}
	h.samples = append(h.samples, *s)
}

// all returns a copy of the samples, oldest first.
func (h *history) all() []sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.samples)
}
