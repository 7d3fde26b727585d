package beacon

import (
	"hash"
	"net/netip"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rate"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// window is the maximum difference between a packet's timestamp and the local
	// clock. It exceeds normal clock skew, but limits how long a packet can be
	// replayed.
	window = 5 * time.Minute
	// perSecond is the rate limit and burst size per source address. A node
	// normally sends at most about one beacon in ten seconds.
	perSecond  = 20
	maxSeen    = foci.MaxNodes
	maxSources = foci.MaxNodes
)

// Counters counts the packets sent, accepted and dropped.
type Counters struct {
	Sent     uint64 `json:"sent"`
	Taken    uint64 `json:"taken"`
	Strange  uint64 `json:"strange"`  // malformed, or with an invalid MAC
	Foreign  uint64 `json:"foreign"`  // from another cluster that has the same key
	Untimely uint64 `json:"untimely"` // timestamp outside the window, or incarnation too far ahead
	Repeated uint64 `json:"repeated"` // this node's own, duplicated by several interfaces, or replayed
	Over     uint64 `json:"over"`     // above the source's rate limit
}

// guard validates incoming packets. It is not safe for concurrent use.
//
// Only new packets with a valid MAC consume a source's rate limit, so junk,
// replays and spoofed source addresses cannot silence a node. A junk packet
// costs one hash of at most wire.MaxBeacon bytes per valid key.
type guard struct {
	cfg           *Config
	keys          [][32]byte  // cached result of Config.Keys
	macs          []hash.Hash // one MAC per element of keys
	keysCheckedAt time.Time
	count         Counters
	seen          map[foci.NodeID]lastPacket
	sources       map[netip.Addr]*rate.Limiter
}

// lastPacket identifies the newest packet that was accepted from a node.
type lastPacket struct {
	time  int64
	nonce uint64
}

// admit reports whether a source may send another beacon now.
func (g *guard) admit(from netip.Addr, now time.Time) bool {
	b := g.sources[from]
	if b == nil {
		if len(g.sources) >= maxSources {
			for other := range g.sources { // evict any source; only packets with a valid MAC get here
				delete(g.sources, other)
				break
			}
		}
		if g.sources == nil {
			g.sources = map[netip.Addr]*rate.Limiter{}
		}
		b = new(rate.Limiter)
		g.sources[from] = b
	}
	if !b.Allow(now, perSecond) {
		g.count.Over++
		return false
	}
	return true
}

// currentMACs returns the MACs of the current keys. It refreshes the keys at most
// once a second.
func (g *guard) currentMACs(now time.Time) []hash.Hash {
	if len(g.macs) > 0 && now.Sub(g.keysCheckedAt).Abs() < time.Second {
		return g.macs
	}
	g.keysCheckedAt = now
	if keys := g.cfg.Keys(); !slices.Equal(keys, g.keys) {
		g.keys, g.macs = keys, nil
		for i := range keys {
			g.macs = append(g.macs, newMAC(&keys[i]))
		}
	}
	return g.macs
}

// validate validates a packet and returns its route entry, or nil if the packet is
// dropped. A packet must be newer than the node's previous one.
func (g *guard) validate(p []byte, from netip.Addr, now time.Time) *wire.Route {
	b, err := openAny(g.currentMACs(now), p)
	if err != nil {
		g.count.Strange++
		return nil
	}
	at := lastPacket{b.Time, b.Nonce}
	before, known := g.seen[b.Route.Node]
	switch {
	case b.Cluster != g.cfg.Cluster:
		g.count.Foreign++
		return nil
	case b.Time < now.Add(-window).UnixNano() || b.Time > now.Add(window).UnixNano(),
		!route.Plausible(b.Route.Incarnation, now.UnixNano()):
		g.count.Untimely++
		return nil
	case b.Route.Node == g.cfg.Node, known && (at.time < before.time || at == before):
		g.count.Repeated++
		return nil
	case !g.admit(from, now):
		return nil
	}
	if !known && len(g.seen) >= maxSeen {
		for id := range g.seen { // evict any node; seen only suppresses duplicates
			delete(g.seen, id)
			break
		}
	}
	if g.seen == nil {
		g.seen = map[foci.NodeID]lastPacket{}
	}
	g.seen[b.Route.Node] = at
	g.count.Taken++
	return &b.Route
}
