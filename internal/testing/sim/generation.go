package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// mayBeEmptied reports whether the simulator may wipe one more data directory. Every quorum must
// keep at least one intact directory.
func (c *cluster) mayBeEmptied() bool {
	return !c.faultsEnded && c.healing == nil && c.lostDirectories() < c.toleratedLosses()
}

// lostDirectories counts the lost directories that have not been refilled yet. In a run with healing, the directories of
// one group count as one.
func (c *cluster) lostDirectories() (lost int) {
	if h := c.healing; h != nil && h.placing != nil {
		return h.placing.lostReplicas()
	}
	if c.healing != nil {
		return countGroups(c.healing.lossyGroups())
	}
	for _, n := range c.nodes {
		if n.directoryLost() || slices.ContainsFunc(c.layouts[c.epoch].moves, func(m move) bool { return m.from == m.to && m.to == n.at }) {
			lost++
		}
	}
	return lost
}

// diskLossChance returns the probability that a crashed node loses its directory. The probability is
// high in a coded run, in a run with refills, during a change of groups, and for the sources of a range transfer,
// including the old owner.
func (n *node) diskLossChance() float64 {
	l := n.layouts[n.cluster.epoch]
	if n.codes || n.refills || l.regroup != nil || slices.ContainsFunc(l.moves, func(m move) bool {
		return m.from == n.at || m.switched != 0 && m.to != n.at && l.isSource(n.at, m.tokenRange)
	}) {
		return 0.6
	}
	return 0.1
}

// loseDirectory replaces the directory of a stopped node with an empty directory or an older copy.
func (n *node) loseDirectory() {
	n.disk = n.backup
	if n.disk == nil || n.Chance(0.5) {
		n.disk = newStore(n.mutant)
	}
	older := n.disk == n.backup
	n.backup, n.epoch = nil, n.disk.epoch
	clear(n.hints.stored)
	if older {
		n.PutBack++
	} else {
		n.Emptied++
	}
	if older && n.mutant != SnapshotVotes || !older && n.mutant != EmptyDirVotes {
		n.generation++
	}
	n.inSync = [ranges]bool{}
	n.checkInvariants()
	n.checkDecodable(foci.ID{})
}

// directoryLost reports whether the node's directory differs from the one registered in the layout.
func (n *node) directoryLost() bool {
	return n.epoch == 0 || n.layouts[n.epoch].generations[n.at] != n.generation
}

// claim proposes a layout that registers the node's new directory and refills it. It retries
// until the layout has changed.
func (n *node) claim() {
	if n.claiming || n.drive != nil { // Healing makes its own claims.
		return
	}
	n.claiming = true
	startIncarnation := n.incarnation
	n.propose(n.registerDirectory)
	n.After(n.Between(50*time.Millisecond, 200*time.Millisecond), func() {
		if n.incarnation != startIncarnation {
			return
		}
		if n.claiming = false; n.directoryLost() {
			n.claim()
		}
	})
}

// registerDirectory is the layout change that registers a node's new directory and starts refilling
// it, like MoveEditor.Claim in production. At the same time, a backend in another group may have become
// an owner and still be merging the range. Both backends are then out of quorum, and each must
// finish its transfer before it serves as a source for the other.
func (n *node) registerDirectory(next *layout, e foci.Epoch) bool {
	next.generations[n.at] = n.generation
	for i := range next.moves {
		if m := &next.moves[i]; m.switched != 0 && m.from == n.at {
			m.from = m.to // the source's data is lost
		}
	}
	owns := slices.Contains(next.storingNodes(), n.at)
	for tokenRange := range ranges {
		m, g := next.moveTo(n.at, tokenRange), next.groupOf(n.at, tokenRange)
		switch {
		case owns && m != nil && m.switched == 0 && next.othersSwitched(n.at, tokenRange): // the other move may be waiting for this node
			have := *m
			next.moves = slices.DeleteFunc(next.moves, func(m move) bool { return m == have })
		case owns && m != nil: // the old owner still has the data
			m.began, m.switched = e, e
			next.owners[tokenRange][m.group] = n.at
			next.change(tokenRange, m.group, e)
		case g != 0:
			next.change(tokenRange, g, e)
			next.moves = append(next.moves, move{tokenRange: tokenRange, group: g, from: n.at, to: n.at, began: e, switched: e})
		}
	}
	n.Claims++
	return true
}
