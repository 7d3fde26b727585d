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

// distanceStep is the width of the first distance step: all nodes that respond faster count as
// equally near. Each further step is twice as wide. The value exceeds the delay that a
// busy CPU adds, so that neighbouring nodes share the load.
const distanceStep = 8 * time.Millisecond

// These penalties are added to a node's distance. Their unit is the distance step: see [distanceStep].
const (
	behindRelay = 32 // added for a node behind a relay
	noPath      = 64 // distance of a node that has no path
)

// Replica is one owner of an object: a group, and its backend there with the backend's node.
type Replica struct {
	Group   foci.Group
	Node    foci.NodeID
	Backend foci.BackendID
}

// ranked is a replica with its distance.
type ranked struct {
	Replica
	slowKind   Kind // slowKind is the kind of request that slowTime refers to.
	isVerySlow bool
	step       int           // distance, in steps
	affinity   uint64        // affinity is the node's affinity for the object. See [Machine.affinity].
	disk       *disk         // disk is nil if the backend has no measurements or no path.
	rtt        time.Duration // rtt is the ping round-trip time to the first hop.
	expected   time.Duration // expected is the time within which the replica should respond.
	slowTime   time.Duration // slowTime is the response time of a slow disk, and 0 for any other disk.
}

// Order sorts the replicas of the object at a ring point, nearest first, and returns advice on hedging. Replicas without a
// path come last, because trying them first would add the hedging delay to every operation. A slow
// disk counts as being as far away as its response time.
//
// The first replica sends the content. Among equally near replicas, every read of an object
// picks the same one, so that the object is cached on one node instead of all. The other
// replicas follow in random order, so that a repeated read uses a different quorum.
func (m *Machine) Order(point uint64, replicas []Replica, work Work, now time.Duration) Advice {
	var buf [foci.MaxGroups]ranked
	list := buf[:len(replicas)]
	for i, r := range replicas {
		list[i] = ranked{Replica: r}
		m.locate(&list[i], now)
		list[i].affinity = m.affinity(point, &list[i], KindOf(work.Bytes), now)
	}
	m.sort(list)
	asked := list[:min(work.asks(len(list)), len(list))]
	m.assess(list, work.Purpose, KindOf(work.Bytes), work.Bytes, now)
	if work.Purpose == ForLookup {
		for i := range list {
			list[i].expected = 0
		}
	}
	if !work.fetches() {
		m.assess(list, work.Purpose, Lookup, 0, now)
	}
	var probe foci.Group
	var probeKind Kind
	m.budget.refill(now)
	if work.Purpose != ForLookup && len(list) > 0 {
		m.budget.earn(readCost)
		if r, kind := m.probe(list, asked, &work, now); r != nil {
			probe, probeKind = r.Group, kind
		}
	}
	slow, verySlow := m.demoteSlow(list)
	for i := range list {
		replicas[i] = list[i].Replica
	}
	advice := m.delays(asked, &work, now)
	advice.Slow, advice.VerySlow, advice.Probe, advice.ProbeKind = slow, verySlow, probe, probeKind
	return advice
}

// sort puts the nearest replica with the highest affinity first, and the others in order of distance.
func (m *Machine) sort(list []ranked) {
	slices.SortFunc(list, func(a, b ranked) int { return cmp.Or(cmp.Compare(a.step, b.step), cmp.Compare(b.affinity, a.affinity)) })
	if len(list) > 2 {
		others := list[1:]
		rotate(others, int(m.cfg.Rand()%uint64(len(others))))
		slices.SortStableFunc(others, func(a, b ranked) int { return cmp.Compare(a.step, b.step) })
	}
}

// demoteSlow moves the slow disks back, and returns their groups.
func (m *Machine) demoteSlow(list []ranked) (slow, verySlow []foci.Group) {
	for i := range list {
		if r := &list[i]; r.slowTime > 0 {
			r.step += max(steps(r.slowTime)-steps(r.rtt), 0)
			slow = append(slow, r.Group)
			if r.isVerySlow {
				verySlow = append(verySlow, r.Group)
			}
		}
	}
	if slow != nil {
		m.sort(list)
	}
	return slow, verySlow
}

func steps(d time.Duration) int { return bits.Len64(uint64(d / distanceStep)) }

// affinity ranks the equally near replicas of an object. A replica in this process comes first. The other replicas are
// ranked by rendezvous hashing (Thaler and Ravishankar, 1998), so all clients agree on their order. A disk of this
// process gets no preference while requests queue there, so that the other replicas share its load.
func (m *Machine) affinity(point uint64, r *ranked, kind Kind, now time.Duration) uint64 {
	w := r.disk.window(kind)
	if r.Node == m.cfg.Self && (!w.isValid(now) || w.median() < 2*distanceStep) {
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

// locate sets a replica's distance and finds its measurements.
func (m *Machine) locate(r *ranked, now time.Duration) {
	first := r.Node
	if !m.IsUp(r.Node) {
		first, r.step = m.Relay(r.Node, now), behindRelay
		if first.IsZero() {
			r.step = noPath
			return
		}
	}
	if first != m.cfg.Self {
		r.rtt = m.cfg.Network.RTT(first)
	}
	r.step += steps(r.rtt)
	if p := m.peers[r.Node]; p != nil {
		r.disk = p.disks[r.Backend]
	}
}
