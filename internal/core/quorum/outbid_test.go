package quorum

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// doubted is a vote for content that the replica took over from owners that differed.
func doubted(recs ...record.Record) Answer {
	v := replicaStateOf(recs...)
	return Answer{Msg: &wire.QueryReply{Epoch: 1, Clock: 1000, ReplicaState: v, Promises: wire.Promises{Inherited: v.Newest}}}
}

// TestDoubtedVotes: a vote for what was inherited does not make a quorum. A replica is asked to
// confirm the content, and the groups vote again.
func TestDoubtedVotes(t *testing.T) {
	r, s := read(t, nil)
	s.asks("query 1", "query 2")
	s.state("query 1", replicaStateOf(base))
	s.answer("query 2", doubted(base))
	s.asks("bring 2 to 2")
	s.answer("bring 2 to 2", Answer{Msg: &wire.HintReply{Epoch: 1}})
	s.asks("query 1", "query 3")
	s.state("query 1", replicaStateOf(base))
	s.state("query 3", replicaStateOf(base))
	s.found(r, []foci.Group{1, 3}, base)
}

// TestPutIsOutbid: a put that one group refuses for a promise waits for the others, but not for
// long: they may be down.
func TestPutIsOutbid(t *testing.T) {
	w := NewWrite(config(), rec(record.OpPut, 0, "new"))
	s := begin(t, w)
	s.state("query 1", replicaStateOf(base))
	s.state("query 2", replicaStateOf(base))
	s.asks("query 1", "query 2", "store 1", "store 2", "store 3")
	s.answer("store 1", Answer{Msg: &wire.StoreReply{Epoch: 1}})
	s.answer("store 2", Answer{Err: foci.Errorf(foci.Outbid, "promised")})
	s.passes(hedge)
	s.going()
	s.passes(deadline / 2)
	s.ended()
	if _, err := w.Result(); !w.Outbid() || foci.KindOf(err) != foci.OutcomeUnknown {
		t.Fatalf("outbid %v, %v", w.Outbid(), err)
	}
}

// TestPrepareGoesOn: a refusal does not end the phase while others may promise; but these are not
// waited for as long as the operation may take.
func TestPrepareGoesOn(t *testing.T) {
	refused := Answer{Msg: &wire.PrepareReply{Epoch: 1, Outbid: true, Promises: wire.Promises{Promised: at(950)}}}
	promised := Answer{Msg: &wire.PrepareReply{Epoch: 1}}
	p := NewPrepare(config(), wire.Prepare{ID: base.ID, Ballot: at(900)})
	s := begin(t, p)
	s.answer("prepare 1", refused)
	s.answer("prepare 2", promised)
	s.going()
	s.answer("prepare 3", promised)
	s.ended()
	if all, outbid, err := p.Result(); len(all) != 2 || !outbid.IsZero() || err != nil {
		t.Errorf("%d promises, outbid by %v, %v", len(all), outbid, err)
	}
	p = NewPrepare(config(), wire.Prepare{ID: base.ID, Ballot: at(900)})
	s = begin(t, p)
	s.answer("prepare 1", refused)
	s.answer("prepare 2", promised)
	s.passes(2 * hedge)
	s.ended()
	if all, outbid, err := p.Result(); len(all) != 0 || outbid != at(950) || err != nil {
		t.Errorf("%d promises, outbid by %v, %v", len(all), outbid, err)
	}
}

// TestPutBesideCompareAndSet: a put learns with the votes what is promised, and chooses a newer
// version: it sends as many messages as any other.
func TestPutBesideCompareAndSet(t *testing.T) {
	w := NewWrite(config(), rec(record.OpPut, 0, "new"))
	s := begin(t, w)
	promised := Answer{Msg: &wire.QueryReply{Epoch: 1, Clock: 1000, ReplicaState: replicaStateOf(base), Promises: wire.Promises{Promised: at(5000)}}}
	s.answer("query 1", promised)
	s.state("query 2", replicaStateOf(base))
	s.asks("query 1", "query 2", "store 1", "store 2", "store 3")
	if !at(5000).Less(w.Version()) {
		t.Errorf("version %v is not above %v", w.Version(), at(5000))
	}
	s.answer("store 1", Answer{Msg: &wire.StoreReply{Epoch: 1}})
	s.answer("store 2", Answer{Msg: &wire.StoreReply{Epoch: 1}})
	s.ended()
}
