package console

import (
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	maxSamples = 240
	firstWidth = 1500 * time.Millisecond
)

// activity counts the work of nodes.
type activity struct {
	report.TrafficTotals
	written uint64 // written counts the bytes appended to the logs, excluding the writes of compaction.
}

func activityOf(n *report.NodeReport) activity {
	a := activity{TrafficTotals: n.Traffic}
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
	a.Requests += growth(from.Requests, to.Requests)
	a.Failed += growth(from.Failed, to.Failed)
	a.Received += growth(from.Received, to.Received)
	a.Sent += growth(from.Sent, to.Sent)
	a.written += growth(from.written, to.written)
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
func (h *history) add(now time.Time, nodes []peer.NodeStatus) {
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
