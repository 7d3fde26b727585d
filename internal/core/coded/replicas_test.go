package coded

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const chunkSize = 6001

// replicas answers requests about one chunk. Group g has position g−1.
type replicas struct {
	plan   quorum.Plan
	full   record.Record
	shards []record.Record
	// forms has a word for each group: full, shard, wrong (a shard with wrong content), stub, none or down.
	forms []string
}

func newReplicas(c record.Code) *replicas {
	rs := &replicas{plan: quorum.Plan{Epoch: 1}, forms: slices.Repeat([]string{"none"}, c.Shards())}
	for i := range c.Shards() {
		rs.plan.Groups = append(rs.plan.Groups, foci.Group(i+1))
	}
	rs.plan.Erasure = &erasure.Scheme{Code: c, Groups: rs.plan.Groups, State: erasure.Coding}
	rs.full = record.Record{Entry: record.Entry{Op: record.OpChunk, Version: foci.Version{Time: 1, Nonce: 1}, Size: chunkSize}, Payload: make([]byte, chunkSize)}
	_, _ = rand.NewChaCha8([32]byte{}).Read(rs.full.Payload) // never fails
	rs.full.Seal()
	rs.shards = erasure.Encode(&rs.full, c, nil)
	return rs
}

func (rs *replicas) config(now time.Duration) quorum.Config {
	return quorum.Config{Plan: rs.plan, Level: foci.Quorum, Hedge: 10 * time.Millisecond, Deadline: now + 10*time.Second}
}

func (rs *replicas) subject() Subject {
	return Subject{Version: rs.full.Version, Size: chunkSize, Hash: rs.full.Hash}
}

// held returns the record that a group holds, or nil.
func (rs *replicas) held(g foci.Group) *record.Record {
	switch shard := rs.shards[g-1]; rs.forms[g-1] {
	case "full":
		return &rs.full
	case "shard":
		return &shard
	case "stub":
		return new(shard.Stub(record.FormMissing))
	case "wrong":
		payload := slices.Clone(shard.Payload)
		payload[g] ^= 1
		return new(shard.InForm(shard.Shard, payload))
	}
	return nil
}

func (rs *replicas) answer(q quorum.Ask) quorum.Answer {
	if rs.forms[q.Group-1] == "down" {
		return quorum.Answer{Err: foci.Errorf(foci.NoRoute, "the node is down")}
	}
	held := rs.held(q.Group)
	switch m := q.Msg.(type) {
	case *wire.Fetch:
		return fetch(m, held)
	case *wire.Inspect:
		if held == nil {
			return quorum.Answer{Msg: &wire.Inspected{Epoch: m.Epoch, Unknown: true}}
		}
		return quorum.Answer{Msg: &wire.Inspected{Epoch: m.Epoch, Held: true, Shard: held.Shard, Hash: held.Hash}}
	case *wire.Store:
		return quorum.Answer{Msg: &wire.StoreReply{Epoch: m.Epoch}}
	}
	return quorum.Answer{Msg: &wire.HintReply{Epoch: rs.plan.Epoch}}
}

func fetch(m *wire.Fetch, held *record.Record) quorum.Answer {
	if held == nil {
		return quorum.Answer{Msg: &wire.FetchReply{Epoch: m.Epoch}}
	}
	if held.Shard.IsFull() && !m.Derive.IsFull() {
		held = new(erasure.Derive(held, m.Derive))
	}
	entry, body := held.Entry, held.Payload
	if m.Mode == wire.FetchLocal {
		from, to := held.Shard.Span(chunkSize)
		if !held.Shard.IsFull() && (m.Offset < from || m.Offset+m.MaxBytes > to) {
			return quorum.Answer{Err: foci.Errorf(foci.NotFound, "the replica lacks the range")}
		}
		entry, body = entry.Full(), body[m.Offset-from:][:m.MaxBytes]
	}
	return quorum.Answer{Msg: &wire.FetchReply{Epoch: m.Epoch, Entries: []wire.FetchedEntry{{Entry: entry, Bytes: uint32(len(body))}}}, Body: body}
}

// run answers all requests of a machine in order, and reports whether the machine has finished without a timer.
func (rs *replicas) run(m quorum.Machine) bool {
	out := m.Start(0)
	open, done := slices.Clone(out.Asks), out.Done
	for ; len(open) > 0; open = open[1:] {
		out = m.Answer(0, open[0].RequestID, rs.answer(open[0]))
		open, done = append(open, out.Asks...), done || out.Done
	}
	return done && m.Idle()
}
