package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// ranges is the number of token ranges in the ring. Each range has its own owners and
// moves independently.
const ranges = 2

// rangeOf returns the token range of an ID, which is the ID's first bit.
func rangeOf(id foci.ID) int { return int(id[0] >> 7) }

// boundsOf returns the bounds of a token range.
func boundsOf(tokenRange int) ring.TokenRange {
	return ring.TokenRange{First: uint64(tokenRange) << 63, Last: uint64(tokenRange)<<63 + (1<<63 - 1)}
}

// keysOf returns the keys whose objects are in a token range.
func (w *workload) keysOf(tokenRange int) (some []string) {
	for _, key := range w.keys {
		if rangeOf(objectID(key)) == tokenRange {
			some = append(some, key)
		}
	}
	return some
}

// layout records which node owns each token range in each group. It is immutable, and every
// epoch has its own layout.
type layout struct {
	groups      int
	owners      [ranges][topGroup + 1]engine.Endpoint // by group; group 0 has none
	changedAt   [ranges][topGroup + 1]foci.Epoch      // when a group's owner last changed or lost its data; index 0 covers all groups
	moves       []move
	set         []foci.Group     // groups that form the bucket's quorums, in ascending order
	regroup     *groupChange     // running change of groups, or nil
	regrouped   foci.Epoch       // when a change of groups last began or ended
	generations [maxBackends]int // disk generation of each node
	coding      coding
	versioning  record.Versioning
	migrating   bool // versions may be imported
	*projection      // projection is nil in a run without healing.
}

// noOwner is the owner in a group that automatic placement has not created yet, or has dropped.
const noOwner engine.Endpoint = -1

// move is the transfer of one group's token range to a node.
type move struct {
	tokenRange int
	group      foci.Group
	from, to   engine.Endpoint // equal when a lost directory is refilled
	began      foci.Epoch
	switched   foci.Epoch // epoch at which ownership changed; 0 while copying
}

func (l *layout) clone() *layout {
	next := *l
	next.moves = slices.Clone(l.moves)
	if l.regroup != nil {
		next.regroup = new(*l.regroup)
	}
	return &next
}

// groupOf returns the group in which a node owns a token range, or 0 if there is none.
func (l *layout) groupOf(at engine.Endpoint, tokenRange int) foci.Group {
	for g := foci.Group(1); g <= foci.Group(l.groups); g++ {
		if l.owners[tokenRange][g] == at {
			return g
		}
	}
	return 0
}

// change records that, at epoch e, the range's owner in group g was replaced or lost its data.
func (l *layout) change(tokenRange int, g foci.Group, e foci.Epoch) {
	l.changedAt[tokenRange][0], l.changedAt[tokenRange][g] = e, e
}

// changeAll makes all requests from before epoch e stale.
func (l *layout) changeAll(e foci.Epoch) {
	for tokenRange := range ranges {
		for g := range l.groups {
			l.change(tokenRange, foci.Group(g+1), e)
		}
	}
}

// storingNodes returns the nodes that own at least one token range.
func (l *layout) storingNodes() (all []engine.Endpoint) {
	for at := range engine.Endpoint(l.groups + spares) {
		if l.groupOf(at, 0) != 0 || l.groupOf(at, 1) != 0 {
			all = append(all, at)
		}
	}
	return all
}

// moveTo returns the move that transfers a token range to a node, or nil.
func (l *layout) moveTo(at engine.Endpoint, tokenRange int) *move {
	i := slices.IndexFunc(l.moves, func(m move) bool { return m.to == at && m.tokenRange == tokenRange })
	if i < 0 {
		return nil
	}
	return &l.moves[i]
}

// isMerging reports whether a node already owns a token range but is still out of quorum for it.
func (l *layout) isMerging(at engine.Endpoint, tokenRange int) bool {
	m := l.moveTo(at, tokenRange)
	return m != nil && m.switched != 0
}

// copying returns the move of a group's token range that has not switched owners yet, or nil.
func (l *layout) copying(tokenRange int, g foci.Group) *move {
	i := slices.IndexFunc(l.moves, func(m move) bool { return m.tokenRange == tokenRange && m.group == g && m.switched == 0 })
	if i < 0 {
		return nil
	}
	return &l.moves[i]
}

// moving reports whether a token range is being transferred.
func (l *layout) moving(tokenRange int) bool {
	return slices.ContainsFunc(l.moves, func(m move) bool { return m.tokenRange == tokenRange })
}

// isSource reports whether a node owns a token range or is the source of its transfer.
func (l *layout) isSource(at engine.Endpoint, tokenRange int) bool {
	return l.groupOf(at, tokenRange) != 0 || slices.ContainsFunc(l.moves, func(m move) bool { return m.from == at && m.tokenRange == tokenRange })
}

// isPreviousOwner reports whether a node is the previous owner of a token range whose new owner is
// still merging.
func (l *layout) isPreviousOwner(at engine.Endpoint, tokenRange int) bool {
	return slices.ContainsFunc(l.moves, func(m move) bool { return m.tokenRange == tokenRange && m.from == at && m.to != at && m.switched != 0 })
}

// othersSwitched reports whether another node already owns the token range and is still merging it. At most one node at
// a time is allowed to be in that state.
func (l *layout) othersSwitched(at engine.Endpoint, tokenRange int) bool {
	return slices.ContainsFunc(l.moves, func(m move) bool { return m.tokenRange == tokenRange && m.to != at && m.switched != 0 })
}

// change is an edit of a layout. The function modifies the layout named next, which becomes the layout of epoch e. It
// returns false if the edit is not allowed in the current state.
type change func(next *layout, e foci.Epoch) bool

// apply changes the newest layout. Most nodes are notified, each at a different time. The other
// nodes learn of the change from incoming requests.
func (c *cluster) apply(f change) bool { return c.applyTo(c.epoch, f) }

func (c *cluster) applyTo(from foci.Epoch, f change) bool {
	next := c.layouts[from].clone()
	if !f(next, c.epoch+1) {
		return false
	}
	c.epoch++
	c.advanceRegroup(next, c.epoch)
	c.layouts[c.epoch] = next
	next.checkMoves()
	c.checkDecodable(foci.ID{})
	// Most layouts of a change of groups only record progress, which matters only to the nodes that have work in the
	// stage.
	progress := next.regroup != nil && next.regrouped < c.epoch && next.changedAt == c.layouts[from].changedAt && slices.Equal(next.moves, c.layouts[from].moves)
	if c.regroups {
		c.notifyWorkers()
	}
	if progress {
		return true
	}
	for _, n := range c.nodes {
		if c.faultsEnded || c.Chance(0.6) {
			n.fetchLayout(400 * time.Millisecond)
		}
	}
	c.checkQuorums()
	return true
}

// fetchLayout makes the node fetch the newest layout after a random delay, if the node is up by
// then.
func (n *node) fetchLayout(maxDelay time.Duration) {
	n.After(n.UpTo(maxDelay), func() {
		if n.up {
			n.adopt(n.cluster.epoch)
		}
	})
}

// adopt writes the epoch of a newer layout to the node's log. The node starts using that layout
// once the record is durable.
func (n *node) adopt(e foci.Epoch) {
	if e > n.disk.logged {
		n.write(&pending{epoch: e, synced: []func(bool, error){func(bool, error) { n.adopted() }}})
	}
}

// adopted switches the node to the newest layout whose epoch record is durable.
func (n *node) adopted() {
	n.dropUnowned()
	n.startTransfers()
}

// dropUnowned switches the node to its newest durable layout and cleans up. It drops the ranges
// that the node does not own, and stale data in ranges that the node is about to receive. It drops
// data only half of the time, because in production the cleanup is slow and may not finish. A node
// that is the source of another transfer of the range keeps the data.
func (n *node) dropUnowned() {
	if n.disk.epoch == n.epoch {
		return
	}
	before, l, objects := n.epoch, n.layouts[n.disk.epoch], len(n.disk.objects)
	n.epoch = n.disk.epoch
	for tokenRange := range ranges {
		if d := n.drive; d != nil && before < d.placedAt[tokenRange] {
			n.inSync[tokenRange] = true
		}
		if m := l.moveTo(n.at, tokenRange); m != nil && m.began > before || m == nil && !l.isSource(n.at, tokenRange) {
			if n.inSync[tokenRange] = false; !l.isPreviousOwner(n.at, tokenRange) && n.Chance(0.5) {
				n.disk.clear(tokenRange)
			}
		}
	}
	n.sweep(before)
	if !n.regroups || len(n.disk.objects) < objects { // changes of groups have too many layouts to repeat every check
		n.checkInvariants()
	} else if invariant.On {
		n.checkSingleQuorum()
	}
}

// fetchNewerLayout starts fetching the layout of epoch e and returns the error for a request that needs
// it.
func (n *node) fetchNewerLayout(e foci.Epoch) error {
	n.adopt(e)
	return &foci.Error{Kind: foci.Busy, Msg: "fetching the newer layout", RetryAfter: 5 * time.Millisecond}
}

// propose asks the layout keepers to change the node's current layout. The simulator models
// the keepers as a single compare-and-set register.
//
// In a run with healing, a backend reports the progress of all its token ranges together, with a production edit instead of f.
func (n *node) propose(f change) {
	if n.drive != nil {
		n.drive.proposeProgress()
		return
	}
	from := n.epoch
	n.After(max(0, n.keepersDownUntil-n.Now)+n.UpTo(20*time.Millisecond), func() {
		if from == n.cluster.epoch || n.mutant == EpochUnchecked {
			n.applyTo(from, f)
		}
		n.fetchLayout(20 * time.Millisecond)
	})
}

// rebalance starts moving a random token range of a random group to a node that does not own
// the range. If the range is already being copied, rebalance may cancel that transfer instead.
func (c *cluster) rebalance() {
	if c.Now < c.keepersDownUntil {
		return
	}
	tokenRange, group := c.Rand.IntN(ranges), foci.Group(1+c.Rand.IntN(c.groups))
	cancels, first := c.Chance(0.3), c.Rand.IntN(len(c.nodes))
	c.beginMove(tokenRange, group, first, cancels)
}

// beginMove starts a transfer to the first eligible node at or after the given node index. If the
// range is already being copied, beginMove starts nothing, and cancels that transfer if
// cancelIfCopying is set.
func (c *cluster) beginMove(tokenRange int, group foci.Group, first int, cancelIfCopying bool) {
	if c.healing != nil { // In a run with healing, the simulated operator begins the moves.
		return
	}
	c.apply(func(next *layout, e foci.Epoch) bool {
		if m := next.copying(tokenRange, group); m != nil {
			have := *m
			if cancelIfCopying {
				next.moves = slices.DeleteFunc(next.moves, func(m move) bool { return m == have })
				c.Aborted++
			}
			return cancelIfCopying
		}
		for i := range c.nodes {
			to := engine.Endpoint((first + i) % len(c.nodes))
			if next.groupOf(to, tokenRange) == 0 && next.moveTo(to, tokenRange) == nil && c.mayReceive(next, to, tokenRange, group) {
				next.moves = append(next.moves, move{tokenRange: tokenRange, group: group, from: next.owners[tokenRange][group], to: to, began: e})
				return true
			}
		}
		return false
	})
}
