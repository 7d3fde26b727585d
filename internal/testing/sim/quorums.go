package sim

import (
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// readThroughQuorums checks that every object is readable through every quorum, and at level All. Call it after all
// faults are healed. The reads join the history, so the other checks validate their results.
//
// A read needs no repair if its replicas agree and have no doubt, so the check skips those quorums. The first read
// usually repairs the object for all quorums, so the order of the quorums is random.
func (c *cluster) readThroughQuorums() error {
	for _, key := range c.objectKeys() {
		id := objectID(key)
		if c.agreeWithoutDoubt(id, c.members()) {
			continue
		}
		all := subsetsOf(c.members(), c.layouts[c.epoch].neededGroups())
		for _, i := range c.Rand.Perm(len(all)) {
			if c.agreeWithoutDoubt(id, all[i]) {
				continue
			}
			if err := c.readThrough(all[i], key); err != nil {
				return err
			}
		}
	}
	return nil
}

// neededGroups returns the size of the smallest quorum that can read every object. In a wide code, that is k.
func (l *layout) neededGroups() int { return max(foci.Quorum.Need(len(l.set)), l.dataShards()) }

// subsetsOf returns the subsets of the needed size, and the complete set.
func subsetsOf(set []foci.Group, needed int) (all [][]foci.Group) {
	for mask := range uint(1) << len(set) {
		if size := bits.OnesCount(mask); size != needed && size != len(set) {
			continue
		}
		var groups []foci.Group
		for i, g := range set {
			if mask>>i&1 == 1 {
				groups = append(groups, g)
			}
		}
		all = append(all, groups)
	}
	return all
}

// ownerOf returns the node that owns an object in a group.
func (c *cluster) ownerOf(id foci.ID, g foci.Group) *node {
	return c.nodes[c.layouts[c.epoch].owners[rangeOf(id)][g]]
}

// stateOf returns the response of an object's owner to a version query.
func (c *cluster) stateOf(id foci.ID, g foci.Group) *wire.QueryReply {
	reply, _ := c.ownerOf(id, g).query(&wire.Query{ID: id})
	return reply
}

// agreeWithoutDoubt reports whether the owners in some groups have the same content, and none of them has marked it as
// in doubt.
func (c *cluster) agreeWithoutDoubt(id foci.ID, groups []foci.Group) bool {
	first := &c.stateOf(id, groups[0]).ReplicaState
	return !slices.ContainsFunc(groups, func(g foci.Group) bool {
		s := c.stateOf(id, g)
		return !s.ReplicaState.Same(first) || s.IsUnconfirmed(first.Base)
	})
}

// readThrough reads an object from the given groups, and requires success. The other groups are either out of
// quorum for everybody, or hidden from the reader only. In the second case, a node that repairs the object for the
// reader sees more replicas than the reader does.
func (c *cluster) readThrough(groups []foci.Group, key string) error {
	id, level, how := objectID(key), foci.Quorum, "the other groups were down"
	cl := c.clients[2*c.Rand.IntN(2)] // Client 2 may not write.
	cl.adoptNewest()
	switch {
	case len(groups) == len(c.members()):
		level, how = foci.All, "the read used level All"
	case c.Chance(0.5) && c.holdContent(id, groups):
		for _, g := range c.members() {
			if !slices.Contains(groups, g) {
				c.ownerOf(id, g).readyAt = math.MaxInt64
			}
		}
	default:
		cl.onlyGroups, how = groups, "the reader did not use the other groups"
	}
	c.QuorumReads++
	failure := "the read has not ended"
	cl.readObject(key, level, func(result string) {
		failure, cl.onlyGroups = result, nil
		for _, n := range c.nodes {
			n.readyAt = 0
		}
	})
	if err := c.drain(); err != nil || failure == "" {
		return err
	}
	what := fmt.Sprintf("the object cannot be read from groups %d after all faults were healed, while %s: %s", groups, how, failure)
	for _, g := range c.members() {
		s := c.stateOf(id, g)
		what += fmt.Sprintf("\ngroup %d: %+v, %+v", g, s.ReplicaState, s.Promises)
	}
	return &check.Broken{Promise: "Rq", Key: key, What: what}
}

// holdContent reports whether the owners in some groups hold a full copy or their shard of each current record. A coded run
// stops its coders once the acknowledged records have their final form, so other records may remain stubs.
func (c *cluster) holdContent(id foci.ID, groups []foci.Group) bool {
	return !slices.ContainsFunc(groups, func(g foci.Group) bool {
		log, shard := c.ownerOf(id, g).disk.log(id), c.layouts[c.epoch].coding.scheme.ShardOf(g)
		return slices.ContainsFunc(log.From(log.ReplicaState().Base), func(r record.Record) bool { return !r.Shard.IsFull() && r.Shard != shard })
	})
}

// readObject reads an object, and passes a description of the failure to the callback, or "".
func (c *client) readObject(key string, level foci.Level, then func(failure string)) {
	if !c.shares {
		i := len(c.history)
		c.act(check.Get, key, level, func() { then(c.history[i].TestNote) })
		return
	}
	cfg := c.readConfig(level) // A get cannot download a manifest record, because the chunks are not simulated.
	r := quorum.NewRead(cfg, objectID(key), 0)
	c.run(r, cfg.Deadline, func() {
		if _, err := r.Result(); err != nil {
			then(err.Error())
			return
		}
		then("")
	})
}

// readConfig returns the configuration for a read. If the client has a fixed quorum, the read needs exactly those groups.
func (c *client) readConfig(level foci.Level) quorum.Config {
	cfg := c.config(level)
	if c.onlyGroups != nil {
		cfg.Level, cfg.Owners = foci.All, len(cfg.Plan.Groups)
		cfg.Plan.Groups = slices.DeleteFunc(cfg.Plan.Groups, func(g foci.Group) bool { return !slices.Contains(c.onlyGroups, g) })
	}
	return cfg
}
