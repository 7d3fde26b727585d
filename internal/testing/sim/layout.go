package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// arcs is the number of parts of the ring. Each has owners of its own and moves alone.
const arcs = 2

// arcOf returns the part of the ring that an id is in: its first bit.
func arcOf(id foci.ID) int { return int(id[0] >> 7) }

// idsOf returns the ids in a part of the ring.
func idsOf(arc int) ring.Arc {
	return ring.Arc{First: uint64(arc) << 63, Last: uint64(arc)<<63 + (1<<63 - 1)}
}

// keysOf returns the keys whose objects are in a part of the ring.
func (w *workload) keysOf(arc int) (some []string) {
	for _, key := range w.keys {
		if arcOf(objectID(key)) == arc {
			some = append(some, key)
		}
	}
	return some
}

// layout says which node owns each part of the ring in each group. It is immutable; each
// epoch has its own.
type layout struct {
	groups int
	owners [arcs][maxGroups + 1]engine.Endpoint // by group; group 0 has none
	since  [arcs][maxGroups + 1]foci.Epoch      // of the last change of a group's owner, or of its content; 0: of any
	moves  []move
	births [maxGroups + spares]int // of the directory of each node
}

// move is a part of a group's ring that a node takes over.
type move struct {
	arc      int
	group    foci.Group
	from, to engine.Endpoint // the same: its content is lost
	began    foci.Epoch
	switched foci.Epoch // 0: it copies
}

func (l *layout) clone() *layout {
	next := *l
	next.moves = slices.Clone(l.moves)
	return &next
}

// groupOf returns the group whose part of the ring a node owns; 0: none.
func (l *layout) groupOf(at engine.Endpoint, arc int) foci.Group {
	for g := foci.Group(1); g <= foci.Group(l.groups); g++ {
		if l.owners[arc][g] == at {
			return g
		}
	}
	return 0
}

// change notes that a part of the ring has another owner in a group, or one whose content
// was lost.
func (l *layout) change(arc int, g foci.Group, e foci.Epoch) {
	l.since[arc][0], l.since[arc][g] = e, e
}

// storing returns the nodes that own anything.
func (l *layout) storing() (all []engine.Endpoint) {
	for at := range engine.Endpoint(l.groups + spares) {
		if l.groupOf(at, 0) != 0 || l.groupOf(at, 1) != 0 {
			all = append(all, at)
		}
	}
	return all
}

// moveTo returns the move by which a node takes over a part of the ring, or nil.
func (l *layout) moveTo(at engine.Endpoint, arc int) *move {
	i := slices.IndexFunc(l.moves, func(m move) bool { return m.to == at && m.arc == arc })
	if i < 0 {
		return nil
	}
	return &l.moves[i]
}

// merges reports whether a node owns a part of the ring and does not vote yet.
func (l *layout) merges(at engine.Endpoint, arc int) bool {
	m := l.moveTo(at, arc)
	return m != nil && m.switched != 0
}

// copying returns the move of a part of a group's ring whose old owner still owns it, or nil.
func (l *layout) copying(arc int, g foci.Group) *move {
	i := slices.IndexFunc(l.moves, func(m move) bool { return m.arc == arc && m.group == g && m.switched == 0 })
	if i < 0 {
		return nil
	}
	return &l.moves[i]
}

// moving reports whether a part of the ring has a move.
func (l *layout) moving(arc int) bool {
	return slices.ContainsFunc(l.moves, func(m move) bool { return m.arc == arc })
}

// gives reports whether a node owns a part of the ring, or is its old owner in a move.
func (l *layout) gives(at engine.Endpoint, arc int) bool {
	return l.groupOf(at, arc) != 0 || slices.ContainsFunc(l.moves, func(m move) bool { return m.from == at && m.arc == arc })
}

// leaves reports whether a node was the owner of a part of the ring until another one
// became it, which still takes it over.
func (l *layout) leaves(at engine.Endpoint, arc int) bool {
	return slices.ContainsFunc(l.moves, func(m move) bool { return m.arc == arc && m.from == at && m.to != at && m.switched != 0 })
}

// othersSwitched reports whether a node other than this one is taking over a part of the
// ring and owns it already. Only one may at a time.
func (l *layout) othersSwitched(at engine.Endpoint, arc int) bool {
	return slices.ContainsFunc(l.moves, func(m move) bool { return m.arc == arc && m.to != at && m.switched != 0 })
}

// change is a change of the layout that is to be of epoch e. It returns false if it is
// not allowed now.
type change func(next *layout, e foci.Epoch) bool

// apply makes a change to the newest layout. Most nodes are told of it, at different
// times; the others learn of it by requests.
func (c *cluster) apply(f change) bool { return c.applyTo(c.epoch, f) }

func (c *cluster) applyTo(from foci.Epoch, f change) bool {
	next := c.layouts[from].clone()
	if !f(next, c.epoch+1) {
		return false
	}
	c.epoch++
	c.layouts[c.epoch] = next
	next.inspect()
	for _, n := range c.nodes {
		if c.over || c.Chance(0.6) {
			n.learn(400 * time.Millisecond)
		}
	}
	c.checkVoters()
	return true
}

// learn has the node fetch the newest layout within a time, if it is up then.
func (n *node) learn(within time.Duration) {
	n.After(n.UpTo(within), func() {
		if n.up {
			n.adopt(n.cluster.epoch)
		}
	})
}

// adopt writes the epoch of a newer layout into the node's log. The node works by that
// layout when the record is durable.
func (n *node) adopt(e foci.Epoch) {
	if e > n.disk.logged {
		n.write(&pending{epoch: e, synced: []func(bool, error){func(bool, error) { n.adopted() }}})
	}
}

// adopted begins to work by the newest layout whose epoch is durable.
func (n *node) adopted() {
	n.settle()
	n.tend()
}

// settle often drops what the node does not own by its new layout, and what is left of an
// earlier time in a part of the ring that it takes over; in production that takes a while,
// and may not come to its end. If the node is the old owner in another move of that part, it
// keeps what that move may need.
func (n *node) settle() {
	if n.disk.epoch == n.epoch {
		return
	}
	before, l := n.epoch, n.layouts[n.disk.epoch]
	n.epoch = n.disk.epoch
	for arc := range arcs {
		if m := l.moveTo(n.at, arc); m != nil && m.began > before || m == nil && !l.gives(n.at, arc) {
			if n.whole[arc] = false; !l.leaves(n.at, arc) && n.Chance(0.5) {
				n.disk.clear(arc)
			}
		}
	}
	n.inspect()
}

// behind returns the refusal of a request of a newer layout, which the node fetches.
func (n *node) behind(e foci.Epoch) error {
	n.adopt(e)
	return &foci.Error{Kind: foci.Busy, Msg: "fetching the newer layout", RetryAfter: 5 * time.Millisecond}
}

// propose asks the keepers for a change of the layout that the node has. Here they are
// one cell that is changed by compare-and-set.
func (n *node) propose(f change) {
	from := n.epoch
	n.After(max(0, n.silent-n.Now)+n.UpTo(20*time.Millisecond), func() {
		if from == n.cluster.epoch || n.mutant == EpochUnchecked {
			n.applyTo(from, f)
		}
		n.learn(20 * time.Millisecond)
	})
}

// rebalance begins to move a part of a group's ring to a node that owns none of it. If the
// part is being copied already, it often cancels that.
func (c *cluster) rebalance() {
	if c.Now < c.silent {
		return
	}
	arc, group := c.Rand.IntN(arcs), foci.Group(1+c.Rand.IntN(c.groups))
	cancels, first := c.Chance(0.3), c.Rand.IntN(len(c.nodes))
	c.begin(arc, group, first, cancels)
}

// begin begins a move to the first node, from a given one on, that owns nothing of the part. If that
// is being copied already, it may cancel that instead.
func (c *cluster) begin(arc int, group foci.Group, first int, cancels bool) {
	c.apply(func(next *layout, e foci.Epoch) bool {
		if m := next.copying(arc, group); m != nil {
			have := *m
			if cancels {
				next.moves = slices.DeleteFunc(next.moves, func(m move) bool { return m == have })
				c.Aborted++
			}
			return cancels
		}
		for i := range c.nodes {
			to := engine.Endpoint((first + i) % len(c.nodes))
			if next.groupOf(to, arc) == 0 && next.moveTo(to, arc) == nil {
				next.moves = append(next.moves, move{arc: arc, group: group, from: next.owners[arc][group], to: to, began: e})
				return true
			}
		}
		return false
	})
}
