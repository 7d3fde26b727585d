package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// violate records the first violation in a coded run, together with the stored forms (full copy, shard or stub) on all
// nodes.
func (c *cluster) violate(id foci.ID, format string, args ...any) {
	if c.coding.err != nil {
		return
	}
	l, what := c.layouts[c.epoch], &strings.Builder{}
	fmt.Fprintf(what, "at %v, %s\nepoch %d, groups %d, coding %+v, change %+v, moves %+v, dead groups %d",
		c.Now, fmt.Sprintf(format, args...), c.epoch, l.set, l.coding.scheme, l.regroup, l.moves, c.regrouping.dead)
	c.describeForms(what, id)
	c.coding.err = &check.Broken{Promise: "D", Key: c.keys[slices.IndexFunc(c.keys, func(key string) bool { return objectID(key) == id })], What: what.String()}
}

// describeForms lists the records with an ID on all nodes.
func (c *cluster) describeForms(what *strings.Builder, id foci.ID) {
	l := c.layouts[c.epoch]
	for _, n := range c.nodes {
		fmt.Fprintf(what, "\nnode %d, group %d, up %t, lost %t:", n.at, l.groupOf(n.at, rangeOf(id)), n.up, n.directoryLost())
		for _, r := range n.disk.log(id).From(foci.Version{}) {
			fmt.Fprintf(what, " %v %v %s;", r.Op, r.Version, [...]string{"full", fmt.Sprint("shard ", r.Shard.Position, " of ", r.Shard.Code), "missing", "unwritten"}[r.Shard.Form])
		}
	}
}

// needRecord adds the record of an acknowledged write to the needed records, and removes the records that the write has replaced.
func (c *cluster) needRecord(o *check.Op) {
	k := recordKey{objectID(o.Key), o.Version}
	if o.Action == check.Get || o.Refused || o.Level == foci.One {
		return
	}
	if o.Action != check.Append {
		c.coding.needed = slices.DeleteFunc(c.coding.needed, func(old recordKey) bool { return old.id == k.id && old.version.Less(k.version) })
	}
	if len(c.coding.originals[k]) > 0 {
		c.coding.needed = append(c.coding.needed, k)
	}
}

// checkDecodable checks that each needed record survives as many further failures as the bucket still tolerates. If an ID is given, it
// checks only the records with that ID.
func (c *cluster) checkDecodable(only foci.ID) {
	if !c.codes || c.coding.err != nil {
		return
	}
	size := min(c.smallestSet(), cmp.Or(c.layouts[c.epoch].coding.canceledKeep, foci.MaxGroups))
	tolerated := max(0, c.codedTolerance(size)-len(c.regrouping.dead)-c.lostDirectories())
	for _, k := range c.coding.needed {
		if only != (foci.ID{}) && only != k.id || !c.destroyedUpTo[k.id].Less(k.version) {
			continue
		}
		if spare := c.spare(k); spare < tolerated {
			c.violate(k.id, "version %v survives %d further failures, want %d", k.version, spare, tolerated)
		}
	}
}

// codedTolerance returns how many failures the bucket survives on the given number of groups.
func (c *cluster) codedTolerance(groups int) int {
	switch s := c.layouts[c.epoch].coding.scheme; {
	case s.HasTwoCodes():
		inner, _ := s.Nested()
		return min((len(inner)-1)/2, int(s.Code.Parity), int(s.Other.Code.Parity))
	case s != nil:
		return min((groups-1)/2, int(s.Code.Parity))
	}
	return (groups - 1) / 2
}

// spare returns how many more groups may fail without the loss of a record. A replica with a newer base counts as a
// full copy.
func (c *cluster) spare(k recordKey) int {
	l, fulls, ofShards := c.layouts[c.epoch], 0, 0
	var positions []record.Shard
	for _, g := range l.set {
		n := c.nodes[l.owners[rangeOf(k.id)][g]]
		if m := l.moveTo(n.at, rangeOf(k.id)); m != nil && m.switched != 0 {
			if n = c.nodes[m.from]; m.from == m.to {
				continue
			}
		}
		switch r, held := n.disk.log(k.id).Get(k.version); {
		case n.dead || n.directoryLost():
		case held && r.Shard.IsFull(), k.version.Less(n.disk.log(k.id).ReplicaState().Base):
			fulls++
		case r.Shard.Form == record.FormShard && !slices.Contains(positions, r.Shard) && !c.isWrong(&r):
			positions = append(positions, r.Shard)
			alike := slices.DeleteFunc(slices.Clone(positions), func(s record.Shard) bool { return s.Code != r.Shard.Code })
			ofShards = max(ofShards, len(alike)-int(r.Shard.Code.Data)+1)
		}
	}
	return fulls + ofShards - 1
}

// isWrong reports whether a shard has wrong content that the protocol must have noticed. Neither a coded write nor a
// move compares shards with the content, so a wrong shard can go unnoticed. The runs with wrong shards therefore
// destroy one disk fewer.
func (c *cluster) isWrong(r *record.Record) bool {
	if !c.coding.flips || r.Op != record.OpChunk {
		return false
	}
	ch := c.chunkOf(r)
	if (c.coding.isWide || c.coding.recodes) && ch.losses != c.Emptied+c.PutBack { // A wide code has no spare full copy, so a refill must trust the shards.
		return false
	}
	return int(r.Shard.Position) == ch.flipped && !ch.flawed && ch.switches == c.Switches && !bytes.Equal(r.Payload, erasure.Derive(&ch.Record, r.Shard).Payload)
}

// checkForms checks the records that have just become durable on a node.
func (n *node) checkForms(batch []*pending) {
	for _, p := range batch {
		if !p.replaces {
			continue
		}
		n.checkDecodable(p.rec.ID)
		l, tokenRange := n.layouts[n.cluster.epoch], rangeOf(p.rec.ID)
		isLate := p.rec.Shard.Form == record.FormShard && (!l.coding.scheme.IsRecoding() || l.coding.scheme.IsOutdated(p.rec.Shard))
		if isLate && n.serves(tokenRange) && l.coding.done[l.groupOf(n.at, tokenRange)][tokenRange] && slices.Contains(n.coding.needed, keyOf(&p.rec)) {
			n.violate(p.rec.ID, "node %d stored a shard of version %v after its group had reported the end of its expansion", n.at, p.rec.Version)
		}
	}
}

// checkRebuilt checks a node that is about to report the end of a move or stage. Every record that the node has pulled
// as a stub must have its shard by now.
func (n *node) checkRebuilt(tokenRange int) {
	for _, k := range n.coding.needed {
		if r, _ := n.disk.log(k.id).Get(k.version); rangeOf(k.id) == tokenRange && n.pulledStubs[k] && r.Shard.Form == record.FormMissing && !n.isGarbage(&r) {
			n.violate(k.id, "node %d reports the end of a transfer, but its shard of version %v is missing", n.at, k.version)
		}
	}
}

// unconverged describes the first difference from the final state, in which all owners have the same records in the right forms.
func (c *cluster) unconverged() (id foci.ID, what string) {
	l := c.layouts[c.epoch]
	if c.isLayoutChanging() {
		return cmp.Or(c.coding.blocked, objectID(c.keys[0])), "the layout has not settled"
	}
	if c.isAnyNodeDown() {
		return objectID(c.keys[0]), "a node is down"
	}
	for _, k := range c.coding.needed {
		for _, n := range c.owners(rangeOf(k.id)) {
			log, want := n.disk.log(k.id), l.coding.scheme.ShardOf(l.groupOf(n.at, rangeOf(k.id)))
			r, held := log.Get(k.version)
			if scaled := c.scaled(r.Entry); !l.coding.scheme.Codes(&scaled) {
				want = record.Shard{}
			}
			if (!held || r.Shard != want) && !k.version.Less(log.ReplicaState().Base) && c.destroyedUpTo[k.id].Less(k.version) {
				return k.id, fmt.Sprintf("node %d does not hold version %v in the right form", n.at, k.version)
			}
		}
	}
	return id, ""
}

// convergeCodes runs the background work until the bucket has converged. It then reads each needed chunk from a random quorum,
// or from k groups if that is more.
func (c *cluster) convergeCodes() error {
	limit, until := c.Ran+maxSteps, c.Now+maxDrain
	for id, what := c.unconverged(); what != "" && c.coding.err == nil; id, what = c.unconverged() {
		if c.Ran > limit || c.Now > until {
			c.violate(id, "the bucket does not converge: %s", what)
		}
		pause := c.Ran + 50
		c.Run(func() bool { return c.Ran < pause })
	}
	if c.coding.stopped = true; c.coding.err != nil {
		return c.coding.err
	}
	cl := c.clients[0]
	cl.adoptNewest()
	for _, ch := range c.coding.chunks {
		if !ch.acked || ch.freed {
			continue
		}
		cfg := cl.config(foci.Quorum)
		if ch.flipped < 0 {
			cfg.Plan.Groups = cfg.Plan.Groups[:c.layouts[c.epoch].neededGroups()]
		}
		cl.readChunk(ch, cfg, func(err error) {
			if err != nil {
				c.violate(ch.ID, "the chunk cannot be read after all faults were healed: %v", err)
			}
		})
	}
	return nil
}

// payloadOf returns the content of a record in any form.
func (c *cluster) payloadOf(r *record.Record) string {
	if r.Shard.IsFull() {
		return string(r.Payload)
	}
	return string(c.coding.originals[keyOf(r)])
}
