package quorum

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// state is one group's response to a version query.
type state struct {
	group foci.Group
	reply wire.QueryReply // reply is a copy, so that the request's memory can be reused.
	body  []byte
}

// hasContent reports whether the response carries the object's only record, with content that
// matches the resolved state.
func (v *state) hasContent(object *record.ReplicaState) bool {
	e := &v.reply.Entry
	return v.reply.Inline && object.Count == 1 && e.Version == object.Base && e.Sum() == object.Sum &&
		e.Matches(v.reply.Meta, v.body)
}

// describes reports whether the response carries the object's metadata, which is the metadata of
// its base.
func (v *state) describes(object *record.ReplicaState) bool {
	e := &v.reply.Entry
	return v.reply.Stat && !e.Version.IsZero() && e.Version == object.Base && (object.Count > 1 || e.Sum() == object.Sum)
}

// versionQuery is the phase that collects replica states from a quorum. It queries the nearest
// groups first, and one more whenever a group is slow or fails.
type versionQuery struct {
	id      foci.ID
	inline  uint32 // maximum content bytes to request inline from the first group
	intent  wire.Purpose
	appends bool // the write is an append
	groups  fanOut
	states  []state
	unused  []wire.Query // preallocated requests; never reused, as an earlier one may still be in flight
}

// queryStorage is inline storage for an operation's first requests and responses.
type queryStorage struct {
	queries [2]wire.Query
	states  [2]state
}

// useStorage makes the phase use r as its storage.
func (q *versionQuery) useStorage(r *queryStorage) { q.unused, q.states = r.queries[:], r.states[:0] }

// start begins a new phase and queries the first groups.
func (q *versionQuery) start(o *op, now time.Duration, order []foci.Group) {
	if !mutant.On(mutant.KeepVotes) {
		q.states = q.states[:0]
	}
	q.groups.start(o, now, q, order, o.cfg.needs())
}

func (q *versionQuery) request(_ time.Duration, to wire.Target) codec.Message {
	if len(q.unused) == 0 {
		q.unused = make([]wire.Query, 1)
	}
	m := &q.unused[0]
	q.unused = q.unused[1:]
	m.ID, m.Epoch, m.Group, m.For = q.id, to.Epoch, to.Group, q.intent
	m.Appends = q.appends
	if m.For == wire.ForStat && q.groups.asked > 0 {
		m.For = wire.ForRead // only one response needs to carry the metadata
	}
	switch {
	case q.groups.asked == 0:
		m.Inline = q.inline
	case q.inline > 0 && !mutant.On(mutant.WriterStats):
		m.Inline = 1 // a replica that ignores the purpose field then requires the right to read
	}
	return m
}

// answer counts one response and reports whether the quorum is complete. It fails once a quorum
// has become impossible.
func (q *versionQuery) answer(o *op, now time.Duration, g foci.Group, a *Answer) (enough bool, err error) {
	q.groups.answered()
	reply, ok := a.Msg.(*wire.QueryReply)
	switch {
	case a.Err != nil:
		o.fail(g, a, a.Err)
	case !ok || reply.Epoch != o.cfg.Plan.Epoch:
		o.fail(g, a, foci.Errorf(foci.Protocol, "group %d: the response is not a replica state of epoch %d", g, o.cfg.Plan.Epoch))
	default:
		invariant.Check(!q.counted(g), "group %d responds once in a phase", g)
		q.states = append(q.states, state{group: g, reply: *reply, body: a.Body})
		return len(q.states) >= o.cfg.needs(), nil
	}
	q.groups.askNext(o, now)
	if len(q.states)+q.groups.open < o.cfg.needs() {
		return false, o.noQuorum(len(q.states))
	}
	return false, nil
}

// counted reports whether a group's response has already been counted.
func (q *versionQuery) counted(g foci.Group) bool {
	return slices.ContainsFunc(q.states, func(v state) bool { return v.group == g })
}

// wake asks one more group when the others are late (hedging), and ends the operation at
// its deadline.
func (q *versionQuery) wake(o *op, now time.Duration) {
	switch {
	case o.done:
	case o.expired(now):
		o.finish(o.noQuorum(len(q.states)))
	default:
		q.groups.hedge(o, now)
	}
}

// next returns the time of the next hedge, or 0 if there is none.
func (q *versionQuery) next(o *op) time.Duration { return q.groups.nextHedge(o) }

// seen returns the newest version that any responding replica knows of.
func (q *versionQuery) seen() foci.Version {
	var v foci.Version
	for i := range q.states {
		if s := q.states[i].reply.Seen(); v.Less(s) {
			v = s
		}
	}
	return v
}

// count returns the highest transaction count that any replica reports from the newest base onward.
func (q *versionQuery) count() uint32 {
	var base foci.Version
	n := uint32(0)
	for i := range q.states {
		v := &q.states[i].reply.ReplicaState
		switch c := v.Base.Compare(base); {
		case c > 0:
			base, n = v.Base, v.Count
		case c == 0:
			n = max(n, v.Count)
		}
	}
	return n
}

// encryption returns the encryption label that an append inherits. Only replicas with the newest base count.
func (q *versionQuery) encryption() (label record.Encryption) {
	var base foci.Version
	for i := range q.states {
		reply := &q.states[i].reply
		if c := reply.ReplicaState.Base.Compare(base); c > 0 || c == 0 && label == "" {
			base, label = reply.ReplicaState.Base, reply.Encryption
		}
	}
	return label
}

// refuses reports whether some replica would refuse a plain write of a record with the given operation. That replica
// has a base on top of which such a record may be stored only by compare-and-set.
func (q *versionQuery) refuses(op record.Op) bool {
	return slices.ContainsFunc(q.states, func(v state) bool {
		base := v.reply.ReplicaState.BaseOp
		return base.IsStrict() || op.IsBase() && base.IsFenced()
	})
}

// clocks returns the clocks of the responding replicas.
func (q *versionQuery) clocks() []int64 {
	c := make([]int64, 0, foci.MaxGroups)
	for i := range q.states {
		c = append(c, q.states[i].reply.Clock)
	}
	return c
}

func (o *op) noQuorum(got int) error {
	return o.explain(foci.NoQuorum, quorumText(got, o.cfg.needs(), len(o.cfg.Plan.Groups)), "run foci node ls to see which nodes are down")
}
