package path

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
)

// The bounds of the hedging delay.
const (
	minHedge = 10 * time.Millisecond
	maxHedge = time.Second
)

const (
	// halfLife is the time in which a node's measured excess response time decays by half.
	halfLife = 2 * time.Second
	// distanceStep is the width of the first distance step: all nodes that respond faster count as
	// equally near. Each further step is twice as wide. The value exceeds the delay that a
	// busy CPU or disk adds, so that neighbouring nodes share the load.
	distanceStep = 8 * time.Millisecond
)

// These penalties are added to a node's distance. Their unit is the distance step: see [distanceStep].
const (
	behindRelay = 32 // added for a node behind a relay
	noPath      = 64 // distance of a node that has no path
)

// timing measures a node's response time.
type timing struct {
	mean     time.Duration // mean is the smoothed response time, or 0 before the first response.
	p95      time.Duration // estimated 95th percentile of the response time
	answered time.Duration // time of the last response
}

// Observe records how long a node took to respond to a query.
func (m *Machine) Observe(node foci.NodeID, took, now time.Duration) {
	m.peer(node).observe(took, now)
}

func (t *timing) observe(took, now time.Duration) {
	t.answered = now
	if t.mean == 0 {
		t.mean, t.p95 = took, 2*took
		return
	}
	t.mean += (took - t.mean) / 8
	// Estimate the quantile with fixed-ratio steps (Ma, Muthukrishnan and Sandler, "Frugal
	// streaming", 2013). Steps of 19 up and 1 down balance when one sample in 20 is higher.
	if took > t.p95 {
		t.p95 += max(t.p95*19/320, time.Microsecond)
	} else {
		t.p95 -= t.p95 / 320
	}
}

// estimate predicts the mean and the 95th percentile of the response time of a node whose ping
// round-trip time is rtt. The excess over rtt decays with time, so that a node that was slow is
// tried again.
func (t *timing) estimate(rtt, now time.Duration) (mean, p95 time.Duration) {
	if t.mean == 0 {
		return rtt, 2 * rtt
	}
	age := min((now-t.answered)/halfLife, 32)
	mean = rtt + max(t.mean-rtt, 0)>>age
	return mean, max(t.p95, mean)
}

// Replica is one owner of an object: a group, and the node of its backend there.
type Replica struct {
	Group foci.Group
	Node  foci.NodeID
}

// ranked is a replica with its distance.
type ranked struct {
	Replica
	step     int           // distance, in steps
	late     time.Duration // estimated 95th percentile of the response time
	affinity uint64        // affinity is the node's affinity for the object. See [Machine.affinity].
}

// Order sorts the replicas of the object at a ring point, nearest first. Replicas without a
// path come last, because trying them first would add the hedging delay to every operation.
// Order returns the hedging delay: how long to wait for one replica before also querying the
// next.
//
// The first replica sends the content. Among equally near replicas, every read of an object
// picks the same one, so that the object is cached on one node instead of all. The other
// replicas follow in random order, so that a repeated read uses a different quorum.
func (m *Machine) Order(point uint64, replicas []Replica, now time.Duration) (hedge time.Duration) {
	var buf [foci.MaxGroups]ranked
	list := buf[:0]
	for _, r := range replicas {
		step, late := m.distance(r.Node, now)
		list = append(list, ranked{r, step, late, m.affinity(point, r)})
	}
	slices.SortFunc(list, func(a, b ranked) int { return cmp.Or(cmp.Compare(a.step, b.step), cmp.Compare(b.affinity, a.affinity)) })
	if len(list) > 2 {
		others := list[1:]
		rotate(others, int(m.cfg.Rand()%uint64(len(others))))
		slices.SortStableFunc(others, func(a, b ranked) int { return cmp.Compare(a.step, b.step) })
	}
	var slowest time.Duration
	for i := range list {
		replicas[i] = list[i].Replica
		if i <= len(list)/2 {
			slowest = max(slowest, list[i].late)
		}
	}
	return min(max(slowest+slowest/4, minHedge), maxHedge)
}

// affinity ranks equally near replicas of an object: this process first, the others by
// rendezvous hashing (Thaler and Ravishankar, 1998), on which all clients agree.
func (m *Machine) affinity(point uint64, r Replica) uint64 {
	if r.Node == m.cfg.Self {
		return math.MaxUint64
	}
	var key [12]byte
	binary.LittleEndian.PutUint64(key[:], point)
	binary.LittleEndian.PutUint32(key[8:], uint32(r.Group))
	return xxh3.Hash(key[:])
}

// rotate moves the first n replicas to the end.
func rotate(list []ranked, n int) {
	slices.Reverse(list[:n])
	slices.Reverse(list[n:])
	slices.Reverse(list)
}

// distance returns the distance of a node in steps, and the 95th percentile of its
// response time.
func (m *Machine) distance(node foci.NodeID, now time.Duration) (step int, late time.Duration) {
	first, beyond := node, 0
	if !m.IsUp(node) {
		if first, beyond = m.Relay(node, now), behindRelay; first.IsZero() {
			return noPath, 0
		}
	}
	var rtt time.Duration
	if first != m.cfg.Self {
		rtt = m.cfg.Network.RTT(first)
	}
	var t timing
	if p := m.peers[node]; p != nil {
		t = p.timing
	}
	mean, late := t.estimate(rtt, now)
	return beyond + bits.Len64(uint64(mean/distanceStep)), late
}
