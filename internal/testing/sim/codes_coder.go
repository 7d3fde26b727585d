package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// This file mirrors package node/coder.

// queued is a record in the queue of a node's coder. A crash empties the queue.
type queued struct {
	since      foci.Epoch   // since is the epoch at which the bucket's coding entered its state.
	form       record.Shard // form is the form that the last attempt found.
	due, delay time.Duration
	running    bool
	settled    bool // settled reports that the last attempt left nothing that blocks an expansion.
}

// serves reports whether the node is in quorum for a token range, according to its own layout.
func (n *node) serves(tokenRange int) bool {
	return n.up && !n.directoryLost() && n.layouts[n.epoch].isMember(n, tokenRange) && !n.layouts[n.epoch].isMerging(n.at, tokenRange)
}

// withWork returns the records of a token range for which [erasure.Replica.HasWork] is true.
func (n *node) withWork(tokenRange int, g foci.Group, merging bool) (records []record.Record) {
	s := n.layouts[n.epoch].coding.scheme
	for _, id := range codedIDs[tokenRange] {
		l := n.disk.objects[id]
		if l == nil {
			continue
		}
		all := l.From(foci.Version{})
		for i := range all {
			r := &all[i]
			if replica := (erasure.Replica{Group: g, Entry: n.scaled(r.Entry), Merging: merging}); replica.HasWork(s) && !n.isGarbage(r) {
				records = append(records, *r)
			}
		}
	}
	return records
}

// codedIDs lists the IDs of all objects and chunks that a coded run may have, by token range.
var codedIDs = func() (ids [ranges][]foci.ID) {
	for _, key := range slices.Concat(codedWorkload(0).objectKeys(), codedWorkload(1).keys) {
		id := objectID(key)
		ids[rangeOf(id)] = append(ids[rangeOf(id)], id)
	}
	return ids
}()

func (n *node) isGarbage(r *record.Record) bool {
	return (r.Op == record.OpChunk || r.Shard.IsFull()) && r.Version.Less(n.disk.log(r.ID).ReplicaState().Base)
}

// convertDue is one round of the node's coder. It starts the attempts that are due, and reports finished expansions.
func (n *node) convertDue() {
	for tokenRange := range ranges {
		if !n.serves(tokenRange) {
			continue
		}
		l, expanded := n.layouts[n.epoch], true
		g := l.groupOf(n.at, tokenRange)
		for _, r := range n.withWork(tokenRange, g, false) {
			q := n.conversions[keyOf(&r)]
			if q == nil || q.since != l.coding.since || q.form != r.Shard && !q.running {
				q = &queued{since: l.coding.since, form: r.Shard}
				n.conversions[keyOf(&r)] = q
			}
			if expanded = expanded && (q.settled || r.Shard.IsFull()); q.running || n.Now < q.due {
				continue
			}
			q.running = true
			n.convert(conversion{rec: r, group: g}, func(a erasure.Action, ok bool) {
				q.running, q.settled, q.delay = false, a == erasure.Ignore, min(2*q.delay+50*time.Millisecond, time.Second)
				if q.due = n.Now + q.delay; ok && !q.settled {
					q.due, q.delay = 0, 0
				}
			})
		}
		if expanded && l.coding.scheme.Awaits(g) && !l.coding.done[g][tokenRange] {
			if n.drive != nil {
				n.drive.expanded[tokenRange] = n.epoch
			}
			n.propose(func(next *layout, _ foci.Epoch) bool {
				next.coding.done[g][tokenRange] = true
				return true
			})
		}
	}
}

// conversion is one attempt to bring a record into the right form.
type conversion struct {
	rec     record.Record
	group   foci.Group
	merging bool
	former  *node // former is the previous owner of a merging record, or nil.

	// These fields are set when the census is complete.
	subject coded.Subject
	census  *erasure.Census
	replica erasure.Replica
}

// briefConfig is like config with a short timeout, so that a run has time for several attempts.
func (c *client) briefConfig() quorum.Config {
	cfg := c.config(foci.Quorum)
	if !c.faultsEnded {
		cfg.Deadline = min(cfg.Deadline, c.Now+c.Between(50*time.Millisecond, 500*time.Millisecond))
	}
	return cfg
}

func (n *node) readLog(s coded.Subject, sums bool, then func(*erasure.Census)) {
	cfg := n.ownClient().briefConfig()
	m := coded.NewCensus(cfg, s, sums)
	wasNeeded := slices.Contains(n.coding.needed, recordKey{s.ID, s.Version})
	n.ownClient().runAmong(m, cfg.Deadline, nil, func() {
		n.checkUnneeded(&s, m.Result(), wasNeeded)
		then(m.Result())
	})
}

// convert takes a census and carries out the action. It passes true to the callback if the record needs no further
// attempt.
func (n *node) convert(v conversion, then func(_ erasure.Action, ok bool)) {
	subject := n.ownClient().subjectOf(&v.rec)
	if v.former != nil && v.former.up {
		subject.Former = wire.Target{Group: v.group, Backend: foci.BackendID(v.former.id())}
		subject.Down = slices.DeleteFunc(subject.Down, func(g foci.Group) bool { return g == v.group })
	}
	v.replica = erasure.Replica{Group: v.group, Entry: n.scaled(v.rec.Entry), Merging: v.merging}
	l, tokenRange := n.layouts[n.epoch], rangeOf(v.rec.ID)
	for _, g := range l.set {
		if g != v.group && l.isMerging(n.nodes[l.owners[tokenRange][g]].at, tokenRange) {
			v.replica.OtherMerges++
		}
	}
	if v.rec.Shard.IsFull() && !v.replica.MayShrinkWithout(n.layouts[n.epoch].coding.scheme, subject.Down) {
		then(erasure.Wait, false)
		return
	}
	n.readLog(subject, v.rec.Shard.IsFull(), func(c *erasure.Census) {
		v.subject, v.census = subject, c
		n.carryOut(&v, v.replica.Decide(c), then)
	})
}

func (n *node) carryOut(v *conversion, action erasure.Action, then func(_ erasure.Action, ok bool)) {
	done := func(ok bool) { then(action, ok) }
	switch action {
	case erasure.Keep, erasure.Ignore, erasure.Wait:
		if action == erasure.Wait && !v.rec.Shard.IsFull() {
			n.coding.blocked = v.rec.ID
			n.Code.Postponed++
		}
		done(!action.Blocks())
	case erasure.Abandon:
		n.reform(v, v.rec.Stub(record.FormUnwritten), &n.Code.Abandoned, done)
	case erasure.Shrink:
		n.shrink(v, done)
	case erasure.TakeShard, erasure.TakeOldShard, erasure.TakeFull, erasure.Recode:
		if form := action.Form(v.census.Scheme, v.group); form.Form.IsStub() {
			n.reform(v, erasure.Derive(&v.rec, form), &n.Code.Rebuilt, done)
			return
		}
		var rec record.Record
		cl := n.ownClient()
		cl.readCoded(cl.briefConfig(), coded.Take(v.subject, v.group, action, v.census), func(r *coded.Read) (err error) {
			rec, err = r.Record()
			return err
		}, func(err error) {
			switch {
			case errors.Is(err, erasure.ErrUndecodable):
				n.carryOut(v, v.replica.GiveUp(v.census), then)
			case err != nil || rec.Check() != nil:
				n.coding.blocked = v.rec.ID
				done(false)
			case action == erasure.Recode:
				n.recode(v, rec, done)
			case action == erasure.TakeOldShard:
				n.reform(v, rec, &n.Recode.OldShards, done)
			case v.rec.Shard.Form.IsStub():
				n.reform(v, rec, &n.Code.Rebuilt, done)
			case v.census.Scheme.IsCoding() && !v.census.Scheme.Codes(&v.replica.Entry):
				n.reform(v, rec, &n.Code.SmallExpansions, done)
			default:
				n.reform(v, rec, &n.Code.Expansions, done)
			}
		})
	}
}

// shrink stores the node's shard, or else sends the full copy to the groups whose shards are wrong.
func (n *node) shrink(v *conversion, done func(ok bool)) {
	shard, wrong := v.replica.Shrink(&v.rec, v.census)
	if len(wrong) == 0 {
		count := &n.Code.Shrinks
		if !v.census.IsCovered(v.group) {
			count = &n.Code.EarlyShrinks
		}
		n.reform(v, shard, count, done)
		return
	}
	inTurn(wrong, func(g foci.Group, next func()) {
		n.Code.Corrected++
		q := &wire.Store{Target: wire.Target{Epoch: v.census.Epoch, Group: g}, Repair: true, Held: true, Record: v.rec}
		n.ownClient().runAmong(quorum.NewSingle(g, q), n.Now+time.Second, nil, next)
	}, func() { done(false) })
}

// reform replaces a record's form under the epoch of the census, often after a pause. It increments the count argument
// once the form is durable.
func (n *node) reform(v *conversion, rec record.Record, count *int, done func(ok bool)) {
	pause := time.Duration(0)
	if n.Chance(0.1) && !n.faultsEnded {
		pause = n.UpTo(500 * time.Millisecond)
	}
	n.After(pause, n.proc.During(func() {
		m := &wire.Store{Target: wire.Target{Epoch: v.census.Epoch, Group: v.group}, Record: rec, Reform: true, From: v.rec.Shard}
		if n.adopt(m.Epoch); !n.up || n.mutant != ReformUnsealed && n.sealed(m) != nil {
			done(false)
			return
		}
		idle := len(n.disk.unsynced) == 0
		n.disk.putForm(m, func(dup bool, _ error) {
			if !dup {
				*count++
			}
			n.After(0, n.proc.During(func() { done(true) }))
		})
		if idle && len(n.disk.unsynced) > 0 {
			n.scheduleSync()
		}
	}))
}

// rebuildShards mirrors coder.Coder.Complete. It retries until no record of a token range blocks the end of a move, or
// of a stage if m is nil. After that, it calls then(). It gives up as soon as current() returns false.
func (n *node) rebuildShards(tokenRange int, g foci.Group, m *move, current func() bool, then func()) {
	if !n.codes || m == nil && n.mutant == StageWithStubs {
		then()
		return
	}
	if !current() {
		return
	}
	records := slices.DeleteFunc(n.withWork(tokenRange, g, m != nil), func(r record.Record) bool { return m == nil && !r.Shard.Form.IsStub() })
	open, complete := len(records)+1, true
	ended := func(_ erasure.Action, ok bool) {
		switch open, complete = open-1, complete && ok; {
		case open > 0 || !current():
		case complete:
			then()
		default:
			n.After(n.Between(20*time.Millisecond, 100*time.Millisecond), func() { n.rebuildShards(tokenRange, g, m, current, then) })
		}
	}
	for _, r := range records {
		v := conversion{rec: r, group: g, merging: m != nil}
		if m != nil && m.from != m.to {
			v.former = n.nodes[m.from]
		}
		n.convert(v, ended)
	}
	ended(erasure.Keep, true)
}
