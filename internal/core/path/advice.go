package path

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// Purpose says which requests an operation sends to the replicas.
type Purpose uint8

// The purposes of an operation.
const (
	ForLookup Purpose = iota // a lookup on a quorum, as before a write
	ForQuery                 // a lookup on a quorum, with a small read on the first replica
	ForFetch                 // a read on the first replica
	ForShards                // a read on most replicas
)

// Work describes the operation for which [Machine.Order] sorts replicas.
type Work struct {
	Purpose  Purpose
	Bytes    int           // Bytes is the content that a fetch requests from one replica.
	Deadline time.Duration // Deadline is required for ForFetch and ForShards.
}

func (w *Work) fetches() bool { return w.Purpose >= ForFetch }

// asks returns the number of replicas that the operation may ask at its start.
func (w *Work) asks(replicas int) int {
	switch w.Purpose {
	case ForFetch:
		return 1
	case ForShards:
		return replicas
	}
	return replicas/2 + 1
}

// Advice describes how an operation should avoid slow replicas.
type Advice struct {
	// Hedge is how long to wait for one replica before also asking the next.
	Hedge time.Duration
	// Escape is how much longer to wait if the budget refuses the hedge. A replica that takes this long is probably hung.
	Escape time.Duration
	// Measured reports that a healthy replica completes its response within Hedge. It is false if Hedge is a default or
	// was capped at its maximum, and for a lookup.
	Measured bool
	// Slow lists the groups whose disks are much slower than the others.
	Slow []foci.Group
	// VerySlow lists the slow groups that are worth avoiding even if the other groups must then read more bytes.
	VerySlow []foci.Group
	// Probe, unless it is zero, is a group that needs a new measurement. The caller sends that group a request of the
	// kind in the ProbeKind field in the background, and discards the response.
	Probe     foci.Group
	ProbeKind Kind
}

// These constants define the hedging delay.
const (
	hedgeFactor  = 2 // the delay as a multiple of the usual response time
	escapeFactor = 3 // the additional wait if the budget refuses the hedge, as a multiple of the usual response time

	minHedge      = 10 * time.Millisecond
	minLargeHedge = 25 * time.Millisecond
	maxQueryHedge = time.Second
	maxFetchHedge = 2 * time.Second
	// CautiousHedge is the shortest hedging delay of a fetch if there are too few measurements, or if the budget is
	// used up.
	CautiousHedge = 500 * time.Millisecond
	minEscape     = 100 * time.Millisecond
	// hedgesPerTimeout limits the delay of a fetch to a fraction of the time until the deadline. A response that
	// arrives slowly may be hedged only after nine hedging delays, and the next group needs the remaining time.
	hedgesPerTimeout = 15
)

// A disk is slow if it takes slowFactor times as long as its peers, and at least [distanceStep]. If the disk's response
// time is below maxSeek, the disk counts as slow only if most of its requests are that slow. Otherwise a few cache
// misses would make a healthy hard disk look slow.
const (
	slowFactor = 3
	maxSeek    = 32 * time.Millisecond
	// A disk is very slow if its service time, which excludes queueing, is verySlowFactor times the response time of
	// its peers. The peers must also respond within maxIdleResponse, which shows that they have the capacity to read
	// more bytes.
	verySlowFactor  = 4
	maxIdleResponse = 48 * time.Millisecond
)

// These constants limit the load of probes.
const (
	readsPerProbe = 50
	probePause    = 8 // the pause after a probe, as a multiple of the disk's latest response time
	minProbePause = 100 * time.Millisecond
	maxProbePause = 10 * time.Second
	// compareEvery is the pause between two probes of an unused replica; see [Machine.probeUnused].
	compareEvery = 2 * time.Second
)

// assess compares the disks of an object's replicas for one kind of request. It sets the expected response times, and
// marks the slow disks.
func (m *Machine) assess(list []ranked, purpose Purpose, kind Kind, bytes int, now time.Duration) {
	var buf [foci.MaxGroups]time.Duration
	usual, pool := buf[:0], &m.pool[kind]
	for i := range list {
		if w := list[i].disk.window(kind); pool.isFresh(w, now) {
			usual = append(usual, w.usual())
		}
	}
	slices.Sort(usual)
	var fallback time.Duration
	if pool.isValid(now) {
		fallback = pool.usual()
	}
	for i := range list {
		r := &list[i]
		w := r.disk.window(kind)
		peers := medianWithout(usual, len(usual), fallback)
		expected := peers
		if pool.isFresh(w, now) {
			peers = medianWithout(usual, slices.Index(usual, w.usual()), fallback)
			expected = max(min(w.usual(), slowFactor*peers), expected)
		}
		r.expected = max(r.expected, withContent(expected, bytes))
		if !w.isValid(now) || purpose == ForShards && kind == Large && isOnlyQueued(w, peers, bytes) {
			continue
		}
		late := w.late()
		if withContent(late, bytes) < maxSeek {
			late = min(late, w.median())
		}
		if took := withContent(late, bytes); late > slowFactor*peers && took >= distanceStep && took > r.slowTime {
			r.slowTime, r.slowKind = took, kind
			r.isVerySlow = w.serviceTime() > verySlowFactor*peers && took >= maxSeek && withContent(peers, bytes) <= maxIdleResponse
		}
	}
}

// isOnlyQueued reports whether a disk looks slow only because this process's requests queue there. Concurrent reads of
// erasure-coded data queue at the slowest data disk, even if that disk is barely slower. If a busy CPU causes the
// delay, avoiding the disk makes the delay worse, because decoding from parity needs more CPU time. A disk with a very
// long response time always counts as slow, because a slow device that serves requests in parallel also has a short
// service time.
func isOnlyQueued(w *window, peers time.Duration, bytes int) bool {
	return w.serviceTime() <= slowFactor*peers && withContent(w.median(), bytes) < CautiousHedge
}

// medianWithout returns the lower median of a sorted list without the element at index skip, which may be
// len(sorted). It returns fallback if no element remains.
func medianWithout(sorted []time.Duration, skip int, fallback time.Duration) time.Duration {
	n := len(sorted)
	if skip < n {
		n--
	}
	if n == 0 {
		return fallback
	}
	at := (n - 1) / 2
	if at >= skip {
		at++
	}
	return sorted[at]
}

// delays returns the advice on hedging for the replicas that an operation asks first.
func (m *Machine) delays(asked []ranked, work *Work, now time.Duration) Advice {
	var expected time.Duration
	for i := range asked {
		if r := &asked[i]; r.step < noPath && (i == 0 || r.slowTime == 0 || !work.fetches()) {
			expected = max(expected, r.expected, r.rtt)
		}
	}
	kind := KindOf(work.Bytes)
	measured := m.pool[kind].isValid(now) && m.pool[kind].count == windowSize
	least, most := minHedge, maxQueryHedge
	if work.fetches() {
		most = max(min(maxFetchHedge, (work.Deadline-now)/hedgesPerTimeout), CautiousHedge)
		if !measured {
			least = CautiousHedge
		} else if kind == Large {
			least = minLargeHedge
		}
	}
	hedge := min(max(hedgeFactor*expected, least), most)
	escape := max(escapeFactor*expected, minEscape)
	if work.fetches() {
		escape = max(escape, CautiousHedge-hedge)
	}
	return Advice{Hedge: hedge, Escape: escape, Measured: measured && hedgeFactor*expected <= most && work.Purpose != ForLookup}
}

// probe picks a replica to measure in the background, and returns nil if no probe is due. The list argument holds the
// replicas in the order that they have before slow disks are moved back. The argument named "asked" is the part of the
// list that the operation would use in that order.
func (m *Machine) probe(list, asked []ranked, work *Work, now time.Duration) (*ranked, Kind) {
	kind := KindOf(work.Bytes)
	if m.readsUntilProbe[kind] > 0 {
		m.readsUntilProbe[kind]--
		return nil, 0
	}
	for i := range asked {
		if r := &asked[i]; r.slowTime > 0 && now >= r.disk.probeAt {
			latest := withContent(r.disk.window(r.slowKind).samples[0], work.Bytes)
			r.disk.probeAt = now + min(max(probePause*latest, minProbePause), maxProbePause)
			m.readsUntilProbe[kind] = readsPerProbe
			return r, r.slowKind
		}
	}
	r := m.probeUnused(list, work, now)
	if r != nil {
		m.disk(r.Replica).probeAt = now + compareEvery
		m.readsUntilProbe[kind] = readsPerProbe
	}
	return r, kind
}

// probeUnused returns the second replica if the first replica may be slow but cannot be compared with another replica.
// This happens on a node, which reads all content from its own disks.
func (m *Machine) probeUnused(list []ranked, work *Work, now time.Duration) *ranked {
	kind := KindOf(work.Bytes)
	first := list[0].disk.window(kind)
	if len(list) < 2 || !first.isValid(now) || list[1].step >= behindRelay || list[1].disk != nil && now < list[1].disk.probeAt {
		return nil
	}
	if withContent(first.late(), work.Bytes) < max(distanceStep, slowFactor*list[1].rtt) {
		return nil
	}
	for i := range list[1:] {
		if w := list[1+i].disk.window(kind); m.pool[kind].isFresh(w, now) {
			return nil
		}
	}
	return &list[1]
}
