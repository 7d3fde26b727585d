package sim

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// content is the result of a client's read of a key.
type content struct {
	state   record.State
	version foci.Version // set if a single record holds all of the content; otherwise zero
	read    []string
}

// swap changes an object on condition that it is absent or still holds the content that a
// client read last. The change is usually a put, and sometimes a remove or an append.
func (c *client) swap(i int, level foci.Level, then func()) {
	o := &c.history[i]
	change := paxos.Change{If: paxos.Condition{Absent: true}}
	o.Expected = []string{""}
	if known, ok := c.states[o.Key]; ok && known.read[len(known.read)-1] != "" && !c.Chance(0.15) {
		change.If = paxos.Condition{Is: &known.state}
		if !known.version.IsZero() && c.Chance(0.5) {
			change.If = paxos.Condition{Version: known.version}
		}
		o.Expected = known.read
	}
	if c.strict && !c.fenced { // fenced runs have already moved past token 1
		change.If.Fence = record.Fence{Lock: c.lockOf(o.Key), Token: 1}
	}
	if expected := c.reusePromises(i, &change); expected != nil {
		o.Expected = expected
	}
	op := record.OpPut
	switch {
	case o.Key == "ledger" && c.Chance(0.3):
		op, o.Action = record.OpAppend, check.Append
	case o.Expected[0] != "" && c.Chance(0.15):
		op, o.Value = record.OpRemove, ""
	}
	change.Record = c.record(op, o)
	cfg := c.writeConfig(i, level)
	p := c.propose(&cfg, change)
	c.run(p, cfg.Deadline, func() {
		v, err := p.Result()
		c.wrote(i, p.Header())
		c.saveSwapResult(&c.history[i], &change, p)
		switch {
		case err == nil:
			c.Swapped++
			if op == record.OpPut && !c.Chance(0.3) { // otherwise the cached state goes stale and the next swap is refused
				c.states[c.history[i].Key] = content{record.State{Newest: v}, v, []string{c.history[i].Value}}
			}
		case foci.KindOf(err) == foci.PreconditionFailed:
			c.Refused++
			c.refused(i, p)
			err = nil
		}
		c.finish(i, v, err)
		c.startNextSwap(c.history[i].Key)
		then()
	})
}

// refused marks a swap as refused and records the content that it found, if that content is a
// single value.
func (c *client) refused(i int, p *paxos.Proposer) {
	o := &c.history[i]
	o.Refused = true
	state, exists := p.Found()
	if !exists {
		o.Read = []string{""}
		return
	}
	at := slices.IndexFunc(c.history, func(w check.Op) bool {
		return w.Key == o.Key && w.Version == state.Newest && (w.Action == check.Put || w.Action == check.Swap) && !w.Refused
	})
	if at >= 0 && !state.Several {
		o.Read = []string{c.history[at].Value}
		if last := p.Last(); last.Lost && !last.Ballot.IsZero() { // the next swap can reuse this swap's ballot
			c.setLastSwap(o.Key, swapResult{last, o.Read})
		}
	}
}

// record builds the record for an operation, without a version.
func (c *client) record(op record.Op, o *check.Op) record.Record {
	rec := record.Record{Entry: record.Entry{Op: op}, ID: objectID(o.Key), Name: foci.Name{Bucket: bucket, Key: o.Key}, Payload: []byte(o.Value)}
	rec.Size = uint64(len(rec.Payload))
	rec.Seal()
	return rec
}

// propose creates the state machine for a compare-and-set.
func (c *client) propose(cfg *quorum.Config, change paxos.Change) *paxos.Proposer {
	c.Proposed++
	return paxos.New(*cfg, change)
}

// retryWithPaxos completes, through Paxos, a put, append or remove that a replica refused because
// of a promise.
func (c *client) retryWithPaxos(i int, rec record.Record, tried foci.Version, cfg *quorum.Config, then func()) {
	c.Outbid++
	change := paxos.Change{Record: rec, Tried: tried}
	if c.mutant == OutbidAnew {
		change.Tried = foci.Version{}
	}
	p := c.propose(cfg, change)
	c.run(p, cfg.Deadline, func() {
		v, err := p.Result()
		c.wrote(i, p.Header())
		c.finish(i, v, err)
		then()
	})
}

// prepare serves a Prepare request. It responds once the promise and all earlier writes are
// durable.
func (n *node) prepare(m *wire.Prepare, reply func(quorum.Answer)) {
	if m.Epoch < n.ownersSince(n.layouts[n.disk.logged], rangeOf(m.ID), m.Group) {
		reply(quorum.Answer{Err: n.stale(n.disk.logged)})
		return
	}
	if m.Ballot.IsZero() {
		rep := &wire.PrepareReply{Epoch: m.Epoch, Clock: n.wall()}
		n.replicaState(m, rep)
		reply(quorum.Answer{Msg: rep})
		return
	}
	newest := n.disk.newest(m.ID)
	if w := n.disk.watermark[rangeOf(m.ID)].Version; newest.Less(w) {
		newest = w
	}
	note, outbid, err := n.disk.promises.Prepare(m, share.Who{Member: true}, newest, n.wall())
	switch {
	case n.needsEvidence(m.Evidence, err) && (len(n.layouts[n.epoch].set) > 1 || m.Anchor != ""): // a single group has no other owner to ask
		n.inquire(m, m.Ballot.Time, reply, func(e version.Evidence) {
			with := *m
			with.Evidence = e
			n.prepare(&with, reply)
		})
		return
	case err != nil:
		reply(quorum.Answer{Err: err})
		return
	}
	rep := &wire.PrepareReply{Epoch: m.Epoch, Clock: n.wall()}
	if rep.Promised = outbid; !outbid.IsZero() {
		rep.Outbid = true
		reply(quorum.Answer{Msg: rep})
		return
	}
	n.Promised++
	if !note.IsZero() {
		n.write(&pending{note: note})
	}
	incarnation := n.incarnation
	answer := func() {
		if n.up && n.incarnation == incarnation {
			n.replicaState(m, rep)
			reply(quorum.Answer{Msg: rep})
		}
	}
	if n.mutant == PrepareOvertakes {
		answer()
		return
	}
	n.disk.whenSynced(answer)
}

// query adds the replica's state to a Prepare response.
func (n *node) replicaState(m *wire.Prepare, rep *wire.PrepareReply) {
	rep.ReplicaState = n.disk.replicaState(m.ID)
	rep.Promises = n.disk.promises.Report(m.ID, &rep.ReplicaState)
	for _, r := range n.disk.from(m.ID, rep.ReplicaState.Base) {
		if len(rep.Entries) == int(m.Limit) {
			rep.More = true
			break
		}
		e := wire.FetchedEntry{Entry: r.Full()}
		if r.Version == rep.ReplicaState.Base {
			e.Meta = r.Meta
		}
		rep.Entries = append(rep.Entries, e)
	}
	if n.mutant != FenceHistory {
		n.addFenced(m.ID, rep)
	}
}
