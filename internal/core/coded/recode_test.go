package coded

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// recoding holds one chunk of a bucket that changes its code, and delivers the requests of several machines in random order.
type recoding struct {
	*replicas
	stored   map[foci.Group]record.Record
	inFlight []func()
	random   *rand.Rand
}

// newRecoding returns a chunk in the code from. The code to must not have fewer shards.
func newRecoding(from, to record.Code, seed uint64) *recoding {
	r := &recoding{replicas: newReplicas(to), stored: map[foci.Group]record.Record{}, random: rand.New(rand.NewPCG(seed, 0))}
	s := r.plan.Erasure
	s.State, s.Other = erasure.Recoding, &erasure.Stripe{Code: from, Groups: s.Groups[:from.Shards()]}
	for _, g := range s.Groups {
		r.stored[g] = erasure.Derive(&r.full, s.Reverse().ShardOf(g))
	}
	return r
}

func (r *recoding) census(down ...foci.Group) *erasure.Census {
	c := &erasure.Census{Epoch: r.plan.Epoch, Scheme: r.plan.Erasure, Groups: r.plan.Groups}
	for _, g := range filter(c.Groups, func(g foci.Group) bool { return !slices.Contains(down, g) }) {
		c.Reports = append(c.Reports, erasure.Report{Group: g, Inspected: wire.Inspected{Held: true, Shard: r.stored[g].Shard}})
	}
	return c
}

func (r *recoding) serve(q quorum.Ask) quorum.Answer {
	held := r.stored[q.Group]
	m, isStore := q.Msg.(*wire.Store)
	if !isStore {
		return fetch(q.Msg.(*wire.Fetch), &held)
	}
	if err := erasure.CheckReplacement(held.Shard, true, m); err != nil {
		return quorum.Answer{Err: err}
	}
	if erasure.Replaces(held.Shard, m) {
		r.stored[q.Group] = m.Record
	}
	return quorum.Answer{Msg: &wire.StoreReply{Epoch: m.Epoch}}
}

func (r *recoding) send(m quorum.Machine, out quorum.Out) {
	for _, q := range out.Asks {
		r.inFlight = append(r.inFlight, func() { r.send(m, m.Answer(0, q.RequestID, r.serve(q))) })
	}
}

func (r *recoding) startRecode(c *erasure.Census) {
	m := NewRecode(r.config(0), r.full, c)
	r.send(m, m.Start(0))
}

// deliver delivers one request, and reports whether there was one.
func (r *recoding) deliver() bool {
	if len(r.inFlight) == 0 {
		return false
	}
	i := r.random.IntN(len(r.inFlight))
	next := r.inFlight[i]
	r.inFlight = slices.Delete(r.inFlight, i, i+1)
	next()
	return true
}

var code22, code42, code51 = record.Code{Data: 2, Parity: 2}, record.Code{Data: 4, Parity: 2}, record.Code{Data: 5, Parity: 1}

func TestReadDuringRecoding(t *testing.T) {
	for seed := range uint64(300) {
		r := newRecoding(code42, code51, seed)
		r.startRecode(r.census())
		read := NewRead(r.config(0), Want{Subject: r.subject(), Length: chunkSize, IsOld: seed%2 == 0})
		r.send(read, read.Start(0))
		for r.deliver() {
		}
		if rec, err := read.Record(); err != nil || !bytes.Equal(rec.Payload, r.full.Payload) {
			t.Fatalf("seed %d: the read has returned %d bytes and %v", seed, len(rec.Payload), err)
		}
		if c := r.census(); c.Fulls() > 0 || !c.IsCovered(0) {
			t.Fatalf("seed %d: the conversion has left %+v", seed, c.Reports)
		}
	}
}

// TestTwoRecodersKeepTheRecord gives one of the recoders an older census, in which a group had not rebuilt its shard yet.
func TestTwoRecodersKeepTheRecord(t *testing.T) {
	for seed := range uint64(100) {
		r := newRecoding(code22, code42, seed)
		older := r.census()
		older.Reports[seed%4].Shard = record.Shard{Form: record.FormMissing, Code: code22}
		r.startRecode(older)
		r.startRecode(r.census())
		for r.deliver() {
			if c := r.census(); c.Spare() < 2 {
				t.Fatalf("seed %d: the record survives only %d failures in %+v", seed, c.Spare(), c.Reports)
			}
		}
	}
}

func TestDecisionsBetweenTwoCodes(t *testing.T) {
	code24 := record.Code{Data: 2, Parity: 4}
	for name, test := range map[string]struct {
		from   record.Code
		isLost bool // isLost reports that group 1 has lost its disk.
		down   []foci.Group
		wants  erasure.Action
	}{
		"all groups respond":                  {code22, false, nil, erasure.Recode},
		"the rebuild of a disk goes first":    {code22, false, []foci.Group{6}, erasure.Wait},
		"a rebuild keeps the code":            {code22, true, []foci.Group{1}, erasure.TakeOldShard},
		"a silent group may have a full copy": {code22, true, []foci.Group{1, 2}, erasure.TakeFull},
		"too few shards respond":              {code51, true, []foci.Group{1, 2}, erasure.Wait},
	} {
		r := newRecoding(test.from, code24, 0)
		own := r.stored[1]
		if test.isLost {
			own = own.Stub(record.FormMissing)
		}
		replica := erasure.Replica{Group: 1, Entry: own.Entry, Merging: test.isLost}
		if got := replica.Decide(r.census(test.down...)); got != test.wants {
			t.Errorf("%s: got action %d, want %d", name, got, test.wants)
		}
	}
}
