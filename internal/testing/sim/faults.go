package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// injectFaults injects one random fault and schedules the next.
func (c *cluster) injectFaults() {
	if c.faultsEnded {
		return
	}
	if c.Now > 2*runTime { // the run was extended for lack of progress; too many clocks may be wrong
		for _, n := range c.nodes {
			n.clock = 0
		}
	}
	n := c.nodes[c.Rand.IntN(len(c.nodes))]
	if c.regroups && c.Chance(0.5) {
		n = c.involvedNode()
	}
	cl := c.clients[c.Rand.IntN(len(c.clients))]
	switch c.Rand.IntN(18) {
	case 0, 1:
		c.crashFor(n, n.unsyncedKept(), c.Between(10*time.Millisecond, 1500*time.Millisecond))
	case 2:
		c.cutOff(c.randomPairs(n), true, true, 2*time.Second)
	case 3:
		inward := c.Chance(0.5)
		c.cutOff(c.randomPairs(n), inward, !inward, 2*time.Second)
	case 4:
		n.clock = c.skew()
	case 5:
		cl.clock = c.skew()
	case 6, 14, 15:
		c.rebalance()
	case 7:
		if c.Chance(0.2) {
			c.blackout()
		}
	case 8:
		cl.proc.Link(n.at).Reset(allTables, 300*time.Millisecond, true)
	case 9:
		if c.Chance(0.3) {
			cl.restartProcess()
		} else {
			cl.proc.Link(n.at).Reset(allTables, 500*time.Millisecond, false)
		}
	case 10:
		c.cutOff(c.pairsExcept(cl, n), true, true, 500*time.Millisecond)
	case 11: // cut one client from one node; other nodes can relay
		both, inward := c.Chance(0.5), c.Chance(0.5)
		c.cutOff([]pair{{cl, n}}, both || inward, both || !inward, 2*time.Second)
	case 12:
		other := c.nodes[c.Rand.IntN(len(c.nodes))]
		both, inward := c.Chance(0.5), c.Chance(0.5)
		c.cutOff([]pair{{other.hints.client, n}}, both || inward, both || !inward, 2*time.Second)
	case 13:
		n.drain()
	case 16, 17:
		c.failTransferSources()
	}
	c.After(c.Between(20*time.Millisecond, 600*time.Millisecond), c.injectFaults)
}

// blackout cuts the power of all nodes at once, and of most clients. Disks then
// often lose all unsynced data.
func (c *cluster) blackout() {
	for _, cl := range c.clients {
		if c.Chance(0.6) {
			cl.restartProcess()
		}
	}
	nothing := c.Chance(0.5)
	for _, n := range c.nodes {
		kept := n.unsyncedKept()
		if nothing {
			kept = 0
		}
		c.crashFor(n, kept, c.Between(10*time.Millisecond, 300*time.Millisecond))
	}
}

// crashFor kills a node and restarts it after d. The node may then stay out of quorum for a
// while, as if it were comparing its data with other replicas.
func (c *cluster) crashFor(n *node, kept int, d time.Duration) {
	n.crash(kept)
	startIncarnation := n.proc.Inc
	c.After(d, func() {
		if n.up || n.dead || n.proc.Inc != startIncarnation {
			return
		}
		if c.mayBeEmptied() && c.Chance(n.diskLossChance()) {
			n.loseDirectory()
		}
		n.start()
		if c.Chance(0.3) && !c.faultsEnded {
			n.readyAt = c.Now + c.Between(0, 400*time.Millisecond)
		}
	})
}

// failTransferSources injects faults into the sources of a range transfer. One source crashes, the
// other sources refuse requests for a while, and the layout keepers lose their majority. If the
// crashed source loses its directory, the layout therefore records the loss only after a delay.
func (c *cluster) failTransferSources() {
	l := c.layouts[c.epoch]
	if len(l.moves) == 0 {
		return
	}
	m := l.moves[c.Rand.IntN(len(l.moves))]
	sources := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.at == m.to || !l.isSource(n.at, m.tokenRange) })
	for i, k := range c.Rand.Perm(len(sources)) {
		if n := sources[k]; i == 0 {
			c.crashFor(n, n.unsyncedKept(), c.UpTo(20*time.Millisecond))
		} else if c.Chance(0.7) {
			n.readyAt = c.Now + c.UpTo(400*time.Millisecond)
		}
	}
	c.keepersDownUntil = c.Now + c.UpTo(300*time.Millisecond)
}

// pair is a client and a node.
type pair struct {
	cl *client
	n  *node
}

// randomPairs pairs a node with most clients, and half of the time also with most other nodes.
// Clients that are cut off in this way need relays.
func (c *cluster) randomPairs(n *node) []pair {
	who := c.clients
	if c.Chance(0.5) {
		who = c.allClients()
	}
	var pairs []pair
	for _, cl := range who {
		if c.Chance(0.7) {
			pairs = append(pairs, pair{cl, n})
		}
	}
	return pairs
}

// pairsExcept pairs a client with all nodes except the excluded node. While these pairs are cut
// off, only the excluded node responds, so its response is much older than the other responses in
// the quorum.
func (c *cluster) pairsExcept(cl *client, excluded *node) []pair {
	var pairs []pair
	for _, n := range c.nodes {
		if n != excluded {
			pairs = append(pairs, pair{cl, n})
		}
	}
	if c.Chance(0.7) { // also prevent the remaining node from relaying
		for _, other := range c.nodes {
			pairs = append(pairs, pair{other.hints.client, excluded})
		}
	}
	return pairs
}

// cutOff temporarily cuts the paths between the given pairs, in one or both directions and in one
// or all route tables. Links notice the cut only because no messages arrive.
func (c *cluster) cutOff(pairs []pair, inward, outward bool, maxDuration time.Duration) {
	tables := allTables
	if k := c.Rand.IntN(6); k < len(tables) {
		tables = tables[k : k+1]
	}
	set := func(v bool) {
		for _, w := range pairs {
			for _, t := range tables {
				p := engine.Path{From: w.cl.at, To: w.n.at, Table: t}
				if p.From == p.To {
					continue
				}
				if inward {
					c.Cut(p, v)
				}
				if outward {
					c.Cut(p.Back(), v)
				}
			}
		}
	}
	set(true)
	c.After(c.Between(50*time.Millisecond, maxDuration), func() { set(false) })
}

// destroyTombstones destroys a tombstone, at a different time on each replica. Every group must first hold the
// tombstone and the same voids, and no newer record. Otherwise a replica that lacks a void could expose the voided
// version after the other replicas have destroyed the void.
func (c *cluster) destroyTombstones() {
	if c.faultsEnded {
		return
	}
	pause := c.Between(20*time.Millisecond, 150*time.Millisecond)
	if c.mutant == DestroyMoving {
		pause /= 20 // the bug shows only if a tombstone is destroyed between two pages of its object
	}
	defer c.After(pause, c.destroyTombstones)
	if c.fenced {
		c.compact(c.nodes[c.Rand.IntN(len(c.nodes))])
	}
	key := c.keys[min(3, len(c.keys)-1)]
	if c.Chance(0.5) {
		key = c.keys[c.Rand.IntN(len(c.keys))]
	}
	if c.codes {
		key = c.keys[1]
	}
	c.destroyTombstone(key)
}

// destroyTombstone makes one attempt of [cluster.destroyTombstones] for a key.
func (c *cluster) destroyTombstone(key string) {
	id := objectID(key)
	tokenRange := rangeOf(id)
	owners, since := c.owners(tokenRange), c.layouts[c.epoch].changedAt[tokenRange][0]
	var first record.ReplicaState
	var voids []foci.Version
	agree := 0
	for i, n := range owners {
		v := n.disk.replicaState(id)
		if i == 0 {
			first, voids = v, n.disk.voids(id)
		}
		if n.mayDestroy(tokenRange, since) && v.BaseOp.IsTombstone() && (!v.BaseOp.IsFenced() || n.disk.isEmptied(id) || c.mutant == FenceDestroyed) && v.Count == 1 && !n.disk.hasSeparateFence(id) && v.Same(&first) && slices.Equal(voids, n.disk.voids(id)) {
			agree++
		}
	}
	if agree < len(owners) && (c.mutant != DestroyOnQuorum || agree <= len(owners)/2) {
		return
	}
	for _, n := range owners {
		within := 100 * time.Millisecond
		if c.Chance(0.3) {
			within = time.Second
		}
		c.After(c.Between(0, within), func() {
			if n.mayDestroy(tokenRange, since) {
				n.disk.drop(id, &first)
				c.Drops++
				n.release()
			}
		})
	}
	if c.destroyedUpTo[id].Less(first.Newest) {
		c.destroyedUpTo[id], c.destroyedTombstone[id] = first.Newest, first.Base
		c.destroyedUnder[id] = since
	}
}

// mayDestroy reports whether a node may agree to the destruction of a tombstone, and later carry it out. ownersEpoch is
// the epoch at which the range's owners last changed. The node must refuse while it knows of a transfer of the range.
// The new owner pulls from one source after another. If the tombstone were destroyed between two pulls, the new owner
// would keep the removed records.
func (n *node) mayDestroy(tokenRange int, ownersEpoch foci.Epoch) bool {
	l := n.layouts[n.epoch]
	return n.up && !n.directoryLost() && l.changedAt[tokenRange][0] == ownersEpoch && (!l.moving(tokenRange) || n.mutant == DestroyMoving) &&
		(l.regroup == nil || n.mutant == DestroyRegrouping)
}

// calmDown lowers the rates of lost and slow messages and of slow fsyncs. Operations on versions and changes of
// groups have many phases, so few of them would finish at the usual rates.
func (c *cluster) calmDown() {
	calm := c.Rand.Float64()
	c.Loss, c.Slow, c.slowSyncRate = c.Loss*calm*calm, c.Slow*calm*calm, c.slowSyncRate*calm*calm
}
