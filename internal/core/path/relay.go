package path

import (
	"bytes"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/mutant"
)

const (
	// RelayBackoff is how long a relay is avoided for a node after the relay has refused a request for that node. It
	// doubles with each further refusal, up to MaxRelayBackoff.
	RelayBackoff    = time.Second
	MaxRelayBackoff = 8 * time.Second
	// A relay choice is cached for at most choiceTime and choiceUses requests. Consecutive
	// requests thus share a path, while load is still spread.
	choiceTime = 100 * time.Millisecond
	choiceUses = 64
	// maxExcessLoad is how many more bytes the current relay may have in flight than the least loaded relay
	// before the current relay is replaced.
	maxExcessLoad = 1 << 20
)

// relayState indicates whether requests to a node can be relayed.
type relayState uint8

const (
	noRelay           relayState = iota // no linked node has an address in the node's tables
	relaysUnreachable                   // relays exist, but none can be used now
	relayed                             // a relay can be used
)

// target holds the relay choice for a node that has no direct path.
type target struct {
	relay    foci.NodeID
	state    relayState
	changes  uint64        // value of Machine.changes when the choice was made
	until    time.Duration // when the choice expires
	uses     int
	backoffs map[foci.NodeID]*relayBackoff // relays that refused a request and are in backoff
}

// relayBackoff is the backoff state of a relay that refused a request. When the backoff ends, a
// single request probes the relay.
type relayBackoff struct {
	until   time.Duration
	next    time.Duration // duration of the next backoff
	probing bool          // the probe is in flight
}

// target returns the current choice of a relay for a node, renewed if it has expired.
func (m *Machine) target(node foci.NodeID, now time.Duration) *target {
	t := m.targets[node]
	if t == nil {
		if len(m.targets) >= foci.MaxNodes {
			clear(m.targets)
		}
		t = new(target)
		m.targets[node] = t
		t.until = now
	}
	if t.until <= now || t.changes != m.changes || t.uses >= choiceUses {
		t.relay, t.state = m.choose(node, t, now)
		t.changes, t.until, t.uses = m.changes, now+choiceTime, 0
		if after := t.retryAfter(now); after > 0 && !mutant.On(mutant.LongChoice) {
			t.until = min(t.until, now+after) // choose again when a backoff ends, so that the next request probes that relay
		}
	}
	return t
}

// candidate is a relay that can be used.
type candidate struct {
	node foci.NodeID
	load int64
}

// choose selects the relay for a node. It keeps the previous relay unless that relay is much
// busier than another. Otherwise it takes the less loaded of two random relays (power of two
// choices). Always taking the least loaded would send every process to the same relay.
func (m *Machine) choose(node foci.NodeID, t *target, now time.Duration) (foci.NodeID, relayState) {
	state, random := noRelay, m.cfg.Rand()
	var usable []candidate
	tables := m.cfg.Network.Tables(node)
	for id, p := range m.peers {
		if !p.linked || id == node || !shareTable(m.cfg.Network.Tables(id), tables) {
			continue
		}
		state = max(state, relaysUnreachable)
		if r := t.backoffs[id]; p.up && (r == nil || r.until <= now) {
			usable = append(usable, candidate{id, m.cfg.Network.Load(id)})
		}
	}
	if len(usable) == 0 {
		return foci.NodeID{}, state
	}
	slices.SortFunc(usable, func(a, b candidate) int { return bytes.Compare(a.node[:], b.node[:]) }) // deterministic for a seed
	return draw(usable, t.relay, random), relayed
}

func draw(usable []candidate, last foci.NodeID, random uint64) foci.NodeID {
	least := usable[0].load
	for _, c := range usable {
		least = min(least, c.load)
	}
	for _, c := range usable {
		if c.node == last && c.load-least <= maxExcessLoad {
			return last
		}
	}
	n := uint64(len(usable))
	a, b := usable[random%n], usable[random>>32%n]
	if b.load < a.load {
		a = b
	}
	return a.node
}

func shareTable(a, b []foci.Table) bool {
	return slices.ContainsFunc(a, func(t foci.Table) bool { return slices.Contains(b, t) })
}

// use counts a request sent through the relay. The first request after a backoff is the probe.
// No other request follows until the probe gets a response or another RelayBackoff has passed.
func (t *target) use(now time.Duration) {
	t.uses++
	if r := t.backoffs[t.relay]; r != nil && !mutant.On(mutant.ManyProbes) {
		r.until, r.probing, t.uses = now+RelayBackoff, true, choiceUses
	}
}

// retryAfter returns the time until the first relay in backoff may be probed, or 0 if no relay is
// in backoff.
func (t *target) retryAfter(now time.Duration) time.Duration {
	var after time.Duration
	for _, r := range t.backoffs {
		if left := r.until - now; left > 0 && (after == 0 || left < after) {
			after = left
		}
	}
	return after
}

// refused records a relay's refusal and starts its backoff.
func (t *target) refused(relay foci.NodeID, now time.Duration) {
	r := t.backoffs[relay]
	if r == nil {
		r = &relayBackoff{next: RelayBackoff}
		if t.backoffs == nil {
			t.backoffs = map[foci.NodeID]*relayBackoff{}
		}
		t.backoffs[relay] = r
	}
	t.until = now
	if r.until > now && !r.probing {
		return // another request that was in flight has already started the backoff
	}
	r.probing = false
	if mutant.On(mutant.RestlessRelays) {
		return
	}
	r.until = now + r.next
	r.next = backoff.Policy{First: RelayBackoff, Max: MaxRelayBackoff}.Next(r.next)
}

// Reachable records a report that a node is reachable again: relays that refused requests for it
// may be used again, and its outage starts over. It reports whether there were any such relays.
func (m *Machine) Reachable(node foci.NodeID, now time.Duration) bool {
	m.peer(node).outSince = now
	t := m.targets[node]
	if t == nil || len(t.backoffs) == 0 {
		return false
	}
	t.backoffs, t.until = nil, 0
	return true
}
