package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// voided is the swaps workload with voids and reads of specific versions added.
var voided = workload{swaps: true, keys: swaps.keys, actions: withVoids(swaps.actions)}

func withVoids(actions map[string][]check.Action) map[string][]check.Action {
	all := map[string][]check.Action{}
	for key, some := range actions {
		all[key] = slices.Concat(some, []check.Action{check.Void, check.Void, check.GetVersion, check.GetVersion})
	}
	return all
}

// startedVoid is a void that has started. Its caller may die before it ends.
type startedVoid struct {
	op int // index in the history
	m  *quorum.Void
}

// ofVersion runs a Void or GetVersion on a version that some client has received, preferring
// recent versions.
func (c *client) ofVersion(i int, level foci.Level, then func()) {
	o := &c.history[i]
	var known []foci.Version
	for k := i - 1; k >= 0 && len(known) < 5; k-- {
		if w := &c.history[k]; w.Key == o.Key && !w.Version.IsZero() && w.Action != check.Get && w.Action != check.GetVersion {
			known = append(known, w.Version)
		}
	}
	if len(known) == 0 {
		known = append(known, foci.Version{Time: 1, Nonce: 1})
	}
	o.Of = known[min(c.Rand.IntN(len(known)), c.Rand.IntN(len(known)))]
	if o.Action == check.Void {
		c.void(i, level, then)
		return
	}
	v := &versionGet{client: c, op: i, then: then}
	v.resolve()
}

// void voids the version that operation i names.
func (c *client) void(i int, level foci.Level, then func()) {
	if c.mutant == VoidByOne {
		level = foci.One
	}
	o := &c.history[i]
	cfg := c.config(level)
	m := quorum.NewVoid(cfg, foci.Name{Bucket: bucket, Key: o.Key}, o.Of)
	c.startedVoids = append(c.startedVoids, startedVoid{i, m})
	c.run(m, cfg.Deadline, func() {
		v, err := m.Result()
		c.finish(i, v, err)
		then()
	})
}

// recordVoids records in the history which values each void stored and removed.
func (c *cluster) recordVoids() {
	for _, v := range c.startedVoids {
		o := &c.history[v.op]
		rec := v.m.Stored()
		if rec == nil {
			continue
		}
		c.Voided++
		if rec.Op == record.OpVoid {
			continue
		}
		c.Replaced++
		o.Stored = c.values(string(rec.Payload))
		for _, taken := range v.m.How().Taken {
			if value := c.valueOf(objectID(o.Key), taken); value != "" {
				o.Taken = append(o.Taken, value)
			}
		}
	}
}

// valueOf returns the value that the put or append of a version wrote, if a replica still
// holds it. For content that Paxos has confirmed, valueOf follows the record's [record.Lineage]
// back to the original write. It returns "" for content restored by a void, because the original
// version still exists and may be restored again.
func (c *cluster) valueOf(id foci.ID, v foci.Version) string {
	for _, n := range c.nodes {
		r, ok := n.disk.log(id).Get(v)
		switch {
		case !ok:
			continue
		case r.Op.Voids():
			return ""
		case r.Op.IsBallot():
			if l, err := record.LineageOf(r.Meta); err == nil && !l.Of.Newest.IsZero() {
				return c.valueOf(id, l.Of.Newest)
			}
		}
		return string(r.Payload)
	}
	return ""
}

// values splits a record's content into the form of [check.Op].Read. A record stored by a void
// may combine the values of several records.
func (c *cluster) values(content string) []string {
	all := strings.SplitAfter(content, ".")
	all = all[:len(all)-1]
	if len(all) == 0 {
		return []string{""}
	}
	if i, err := strconv.Atoi(strings.TrimSuffix(all[0], ".")); err == nil && i < len(c.history) && c.history[i].Action == check.Append {
		return append([]string{""}, all...)
	}
	return all
}

// destroyed reports whether a version may have been destroyed together with its object. It is always true in runs with
// compare-and-set, because a version that a swap superseded may be on fewer replicas than a quorum.
func (c *cluster) destroyed(key string, v foci.Version) bool {
	return c.swaps || !c.destroyedUpTo[objectID(key)].Less(v)
}

// versionGet reads the content as of a version.
type versionGet struct {
	*client
	op    int
	found *object.AsOf
	pages quorum.Pager
	read  []string
	then  func()
}

// resolve finds the object's newest transaction, which the merged log must contain.
func (g *versionGet) resolve() {
	cfg := g.config(foci.Quorum)
	o := &g.history[g.op]
	r := quorum.NewRead(cfg, objectID(o.Key), 0)
	g.run(r, cfg.Deadline, func() {
		found, err := r.Result()
		if err != nil {
			g.end(err)
			return
		}
		g.found, g.pages = object.NewAsOf(g.history[g.op].Of, &found.ReplicaState), quorum.Pager{}
		g.readLog()
	})
}

// readLog reads the next page of the log.
func (g *versionGet) readLog() {
	level := foci.Quorum
	if g.mutant == VersionOfOne {
		level = foci.One
	}
	cfg := g.config(level)
	s := g.pages.Next(cfg, objectID(g.history[g.op].Key))
	g.runAmong(s, cfg.Deadline, g.pages.Groups(), func() {
		page, err := s.Result()
		var entries []quorum.MergedEntry
		more := false
		if err == nil {
			entries, more, err = g.pages.Add(&page)
		}
		for i := range entries {
			e := &entries[i]
			if err == nil {
				err = g.found.Add(&e.Entry, e.Meta)
			}
		}
		var replicaState record.ReplicaState
		if err == nil && !more {
			replicaState, err = g.found.Result()
		}
		switch {
		case err != nil && foci.KindOf(err) == foci.Gone:
			g.resolve()
		case err != nil:
			g.end(err)
		case more:
			g.readLog()
		default:
			g.fetch(replicaState, 0)
		}
	})
}

// fetch downloads the content that query describes. Read repair does not restore old
// versions, so fetch tries each group in turn as the first holder.
func (g *versionGet) fetch(replicaState record.ReplicaState, try int) {
	found := quorum.Found{ReplicaState: replicaState, Past: true}
	set := g.layouts[g.epoch].set
	for k := range set {
		found.Holders = append(found.Holders, set[(try+k)%len(set)])
	}
	g.download(objectID(g.history[g.op].Key), &found, func(base *wire.FetchedEntry, content string, err error) {
		switch {
		case changed(err) && try+1 < len(set):
			g.fetch(replicaState, try+1)
		case changed(err):
			g.end(foci.Errorf(foci.NoQuorum, "no group holds all records of the version"))
		case err != nil:
			g.end(err)
		default:
			g.read = g.split(base, content)
			g.end(nil)
		}
	})
}

func (g *versionGet) end(err error) {
	o := &g.history[g.op]
	o.Read = g.read
	if err != nil && foci.KindOf(err) == foci.NotFound {
		o.Missing, o.Read, err = true, nil, nil
	}
	g.finish(g.op, foci.Version{}, err)
	g.then()
}
