package sim

import (
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// fences is the workload in which lock holders and other clients change three keys. "guarded"
// has no appends, "fleeting" is removed so often that its tombstones would be destroyed, and
// "ledger" has appends.
var fences = workload{swaps: true, fenced: true, keys: []string{"guarded", "fleeting", "ledger"}, actions: map[string][]check.Action{
	"guarded":  {check.Put, check.Put, check.Put, check.Put, check.Remove, check.Get, check.Get},
	"fleeting": {check.Put, check.Put, check.Remove, check.Remove, check.Remove, check.Get},
	"ledger":   {check.Put, check.Put, check.Append, check.Append, check.Remove, check.Get, check.Get},
}}

// lockOf returns the lock that guards a key. Strict objects each have a lock named after the
// object. Otherwise all keys share one lock.
func (w *workload) lockOf(key string) record.LockID {
	if w.strict {
		return record.LockIDOf(foci.Name{Bucket: bucket, Key: key}.String())
	}
	return record.LockIDOf("sim/lock")
}

// fence runs a put or remove with the client's fencing token. The client occasionally acquires
// the lock again, and never learns that another client has taken it.
func (c *client) fence(i int, level foci.Level, then func()) {
	if c.token == 0 || c.Chance(0.2) {
		c.tokens++
		c.token = c.tokens
	}
	o := &c.history[i]
	o.Token = c.token
	op := record.OpPut
	if o.Action == check.Remove {
		op = record.OpRemove
	}
	cfg := c.writeConfig(i, level)
	change := paxos.Change{Record: c.record(op, o), If: paxos.Condition{Fence: record.Fence{Lock: c.lockOf(o.Key), Token: c.token}}}
	c.reusePromises(i, &change)
	p := c.propose(&cfg, change)
	c.run(p, cfg.Deadline, func() {
		v, err := p.Result()
		c.wrote(i, p.Header())
		c.saveSwapResult(&c.history[i], &change, p)
		switch foci.KindOf(err) {
		case foci.PreconditionFailed:
			c.Outdated++
			c.Acked++ // a refusal counts as a response
		default:
			c.Fenced++
		}
		c.finish(i, v, err)
		then()
	})
}

// usesFence reports whether a change should carry a fencing token.
func (c *client) usesFence(a check.Action, key string) bool {
	if !c.fenced && (!c.versioned || key != "guarded") || c.faultsEnded || a == check.Append {
		return false
	}
	if c.ambush != nil && c.ambush.key == key {
		return c.ambush.fenceNextPut
	}
	return c.Chance(0.6)
}

// runFenceAmbushes runs an ambush on each key, which must not have been changed yet. The key's
// first fenced change and a newer plain put reach different replicas, and the put reaches only
// one. The replicas then move, and compaction drops their history. Finally, an earlier lock
// holder writes.
func (c *cluster) runFenceAmbushes(keys []string) {
	if c.faultsEnded || len(keys) == 0 || c.Now > runTime {
		c.injectFaults()
		return
	}
	a, key := c.ambush, keys[0]
	tokenRange, who, groups := rangeOf(objectID(key)), a.rand.Perm(len(c.clients)), a.rand.Perm(len(c.members()))
	done := false
	act := func(i int, guarded bool) {
		if done = c.faultsEnded; !done {
			a.fenceNextPut = guarded
			c.clients[who[i]].act(check.Put, key, foci.Quorum, func() { done = true })
		}
	}
	ended := func() bool { return done }
	a.key = key
	for _, i := range who[:2] {
		c.tokens++
		c.clients[i].token = c.tokens
	}
	all := []step{
		{time.Second, func() { a.heldSwap = []func(){}; act(1, true) }, func() bool { return len(a.heldSwap) > 0 }},
		{time.Second, func() { a.splitNextPut = true; act(2, false) }, func() bool { return len(a.heldPut) > 0 }},
		{100 * time.Millisecond, func() { c.killWriter(who[2]); a.frozen = true; release(&a.heldSwap) }, nil},
	}
	for _, g := range groups {
		if c.regroups {
			all = append(all, c.runStages(time.Second, c.drawSet))
			continue
		}
		all = append(all, step{time.Second, func() { c.beginMove(tokenRange, foci.Group(1+g), a.rand.IntN(len(c.nodes)), false) }, func() bool { return c.pushLayout(tokenRange) }})
	}
	c.runSteps(append(all,
		step{0, func() { c.compact(c.nodes...); a.frozen = false }, nil},
		step{time.Second, func() { act(0, true) }, ended},
		step{50 * time.Millisecond, func() { release(&a.heldPut); a.splitNextPut, a.key = false, "" }, nil},
		step{0, func() { c.runFenceAmbushes(keys[1:]) }, nil},
	)...)
}

// compact compacts the nodes' logs as if all history had expired.
func (c *cluster) compact(nodes ...*node) {
	for _, n := range nodes {
		for id, l := range n.disk.objects {
			cut := compaction.CutAt(math.MaxInt64, 0)
			for _, r := range l.From(foci.Version{}) {
				cut.Add(&r.Entry)
			}
			if n.mutant == FenceReclaimed {
				cut.Fenced = compaction.Fenced{}
			}
			reach := cut.Reach()
			n.disk.objects[id] = without(l, func(r *record.Record) bool { return reach.Drops(&r.Entry) })
		}
	}
}

// hasSeparateFence reports whether an object's newest fencing tokens are stored in a record other than its
// current base.
func (s *store) hasSeparateFence(id foci.ID) bool {
	var f compaction.Fenced
	for _, r := range s.log(id).From(foci.Version{}) {
		f.Add(&r.Entry)
	}
	return !f.At.IsZero() && f.At != s.log(id).ReplicaState().Base
}

// base returns the newest base record of an object, whether synced or not.
func (s *store) base(id foci.ID) *record.ReplicaState {
	v := s.log(id).ReplicaState()
	v.Newest = s.newest(id)
	for _, p := range s.unsynced {
		if r := &p.rec; r.ID == id && r.Op.IsBase() && v.Base.Less(r.Version) {
			v.Base, v.BaseOp = r.Version, r.Op
		}
	}
	return &v
}

// addFenced adds the newest record with fencing tokens that is older than the base to a Prepare
// response, as a real backend does. It does nothing if the base was written by compare-and-set.
func (n *node) addFenced(id foci.ID, rep *wire.PrepareReply) {
	if op := rep.ReplicaState.BaseOp; op == 0 || op.IsBallot() {
		return
	}
	for _, r := range slices.Backward(n.disk.from(id, foci.Version{})) {
		if r.Op.IsFenced() && r.Version.Less(rep.ReplicaState.Base) {
			rep.AddFenced([]wire.FetchedEntry{{Entry: r.Entry, Meta: r.Meta}})
			return
		}
	}
}
