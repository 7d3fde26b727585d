package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/testing/check"
)

// checkQuorums checks, immediately and again shortly after, that every quorum sees each write
// that a quorum acknowledged. Reads alone would rarely notice a loss that is soon repaired.
func (c *cluster) checkQuorums() {
	c.eachAcknowledged(c.checkWrite)
	c.After(150*time.Millisecond, func() { c.eachAcknowledged(c.checkWrite) })
}

func (c *cluster) eachAcknowledged(f func(o *check.Op)) {
	for i := range c.history {
		o := &c.history[i]
		if o.Outcome == check.Acknowledged && o.Level != foci.One && o.Action != check.Get && o.Action != check.GetVersion && !o.Refused {
			f(o)
		}
	}
}

func (c *cluster) checkWrite(o *check.Op) {
	if c.quorumErr != nil {
		return
	}
	l := c.layouts[c.epoch]
	if lack := c.lacking(l.set, o); len(lack) > len(l.set)/2 {
		c.quorumErr = &check.Broken{Promise: "D", Key: o.Key, What: fmt.Sprintf("at %v, groups %d form a quorum that lacks an acknowledged write: %v", c.Now, lack, o)}
	}
	if !c.regroups || len(l.set)%2 == 1 { // for an odd set, the two checks are equal
		return
	}
	if lack := c.lacking(l.sources(), o); len(lack) >= rangetransfer.Needed(len(l.sources())) {
		c.quorumErr = &check.Broken{Promise: "D", Key: o.Key, What: fmt.Sprintf("at %v, a merge from groups %d of %d would miss an acknowledged write: %v", c.Now, lack, l.sources(), o)}
	}
}

// lacking returns the groups of a set whose owner lacks a write, although that owner counts as complete.
func (c *cluster) lacking(set []foci.Group, o *check.Op) (lack []foci.Group) {
	l, id := c.layouts[c.epoch], objectID(o.Key)
	for _, g := range set {
		if n := c.nodes[l.owners[rangeOf(id)][g]]; !n.directoryLost() && !l.isMerging(n.at, rangeOf(id)) && !n.holdsVersion(id, o.Version) {
			lack = append(lack, g)
		}
	}
	return lack
}

// holdsVersion reports whether a node holds a version of an object. If the version was destroyed with
// a newer tombstone, the node's watermark must cover it instead. Otherwise the next put could
// get a version below those that other replicas still hold.
func (n *node) holdsVersion(id foci.ID, v foci.Version) bool {
	if gone := n.destroyedUpTo[id]; !gone.Less(v) {
		replicaState := n.disk.replicaState(id)
		return !replicaState.Seen().Less(gone)
	}
	_, ok := n.disk.log(id).Get(v)
	return ok || n.superseded(id, v)
}

// checkInvariants checks two invariants after a node's layout or content changes: every quorum sees
// each acknowledged write, and the owners of at most one layout can form a quorum. It does
// nothing unless invariants are enabled.
func (c *cluster) checkInvariants() {
	if !invariant.On {
		return
	}
	c.eachAcknowledged(c.checkWrite)
	c.checkSingleQuorum()
}

// checkSingleQuorum checks that the owners of at most one layout can form a quorum.
func (c *cluster) checkSingleQuorum() {
	for tokenRange := range ranges {
		quorums, replicas := 0, map[foci.Epoch]int{} // replicas counts owners by the epoch of the last ownership change
		for _, n := range c.nodes {
			if n.directoryLost() || !n.inSync[tokenRange] {
				continue
			}
			if l := n.layouts[n.epoch]; l.isMember(n, tokenRange) && !l.isMerging(n.at, tokenRange) {
				since := l.changedAt[tokenRange][0]
				if replicas[since]++; replicas[since] == len(l.set)/2+1 {
					quorums++
				}
			}
		}
		invariant.Check(quorums <= 1, "the owners of token range %d can form quorums in two layouts (owners by epoch: %v)", tokenRange, replicas)
	}
}

// checkMoves checks that the moves of one token range do not conflict. A group has at most one
// copying move and one switched move, and only one group at a time changes its owner. Refills
// of lost directories may overlap with moves in other groups.
func (l *layout) checkMoves() {
	for i, m := range l.moves {
		for _, o := range l.moves[:i] {
			both := m.tokenRange == o.tokenRange && (m.switched == 0) == (o.switched == 0)
			invariant.Check(!both || m.group != o.group && (m.switched == 0 || m.from == m.to || o.from == o.to), "moves %+v and %+v overlap", o, m)
		}
		invariant.Check(m.switched == 0 || l.owners[m.tokenRange][m.group] == m.to, "move %+v has switched owners, but the layout names node %d as the owner", m, l.owners[m.tokenRange][m.group])
	}
}

// checkReadyToServe checks a node that responds to a client. The node must have every record that an owner needs, and
// its watermark must not have fallen since it became the owner.
func (n *node) checkReadyToServe(tokenRange int) {
	if !invariant.On {
		return
	}
	w, told := n.disk.watermark[tokenRange], &n.disk.reported[tokenRange]
	invariant.Check(!w.Version.Less(told.Version) && w.Drops >= told.Drops, "the watermark of node %d fell from %v to %v", n.at, *told, w)
	*told = w
	invariant.Check(n.inSync[tokenRange], "node %d serves clients at epoch %d, but lacks records of token range %d", n.at, n.epoch, tokenRange)
}

// checkNoResurrection checks that data removed by a destroyed tombstone has not reappeared.
func (n *node) checkNoResurrection(batch []*pending) {
	if !invariant.On {
		return
	}
	l := n.layouts[n.epoch]
	for _, p := range batch {
		id := p.rec.ID
		tokenRange, log, gone := rangeOf(id), n.disk.log(id), n.destroyedTombstone[id]
		if p.epoch != 0 || gone.IsZero() || n.directoryLost() || !n.inSync[tokenRange] || !l.isMember(n, tokenRange) || l.isMerging(n.at, tokenRange) {
			continue
		}
		if !slices.Contains(n.members(), l.groupOf(n.at, tokenRange)) {
			continue // The group has left without knowing it. checkSingleQuorum shows that its layout has no quorum.
		}
		if n.epoch < n.destroyedUnder[id] {
			continue // The node was replaced before the destruction, and does not know it. Its layout has no quorum either.
		}
		for _, r := range log.From(log.ReplicaState().Base) {
			invariant.Check(r.Op.IsTombstone() || r.Op.IsAnnotation() || gone.Less(r.Version), "node %d serves version %v of %q, although the object was removed at version %v", n.at, r.Version, r.Name.Key, gone)
		}
	}
}

// checkEpochOrder checks a batch that is about to become durable. A record that follows an epoch record must not come
// from a client whose layout still had the earlier owners.
func (n *node) checkEpochOrder(batch []*pending) {
	if !invariant.On {
		return
	}
	e := n.disk.epoch
	for _, p := range batch {
		if p.epoch != 0 {
			e = p.epoch
			continue
		}
		since := n.layouts[e].changedAt[rangeOf(p.rec.ID)][0]
		invariant.Check(p.requestEpoch == 0 || p.requestEpoch >= since, "node %d logged a request of epoch %d after adopting epoch %d, although the owners changed at epoch %d", n.at, p.requestEpoch, e, since)
	}
}
