package paxos

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TestFollows: which changes need no promises after the caller's last one.
func TestFollows(t *testing.T) {
	const now = int64(time.Hour)
	own := name.String()
	last := func(epoch foci.Epoch, age time.Duration, lock string) Last {
		l := record.Lineage{Fences: record.Fences{{Lock: record.LockIDOf(lock), Token: 1}}}
		e := record.Entry{Op: l.Op(false, name), Version: at(now - int64(age)), Length: 1, Size: 1}
		rep := &wire.PrepareReply{Epoch: epoch, ReplicaState: record.ReplicaState{Base: e.Version, BaseOp: e.Op, Newest: e.Version}}
		rep.ReplicaState.Include(&e)
		rep.Entries = []wire.FetchedEntry{{Entry: e, Meta: l.Append(nil)}}
		return Last{Promises: []quorum.Promise{{Group: 1, PrepareReply: rep}, {Group: 2, PrepareReply: rep}}, Ballot: rep.ReplicaState.Base.Next()}
	}
	known := Condition{Version: at(now)}
	for _, c := range []struct {
		what   string
		op     record.Op
		when   Condition
		last   Last
		expect bool
	}{
		{"a put for the version that is known", record.OpPut, known, last(3, 0, own), true},
		{"a remove", record.OpRemove, known, last(3, 0, own), true},
		{"a put with a fence alone", record.OpPut, Condition{Fence: record.Fence{Lock: record.LockID{1}, Token: 7}}, last(3, 0, own), true},
		{"a put long after the last one", record.OpPut, Condition{Version: at(now - int64(2*maxAge))}, last(3, 2*maxAge, own), false},
		{"a put in another layout", record.OpPut, known, last(2, 0, own), false},
		{"an append, which needs the content", record.OpAppend, known, last(3, 0, own), false},
		{"a condition that is not met by what is known", record.OpPut, Condition{Absent: true}, last(3, 0, own), false},
		{"a put of an object that has the fence of another name", record.OpPut, known, last(3, 0, "other"), false},
		{"the first change", record.OpPut, known, Last{}, false},
	} {
		p := New(quorum.Config{
			Plan: quorum.Plan{Epoch: 3, Groups: []foci.Group{1, 2, 3}}, Deadline: time.Second,
			Clock: func() int64 { return now }, Nonce: func() uint64 { return 9 },
		}, Change{Record: rec(c.op, 0, "x"), If: c.when, Last: c.last})
		_, stores := p.Start(0).Asks[0].Msg.(*wire.Store)
		if stores != c.expect {
			t.Errorf("%s: stored at once %t, want %t", c.what, stores, c.expect)
		}
	}
}
