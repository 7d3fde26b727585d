package rebalance

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// regroupRig runs a change of groups on real backends, one in each of four groups.
type regroupRig struct {
	t        *testing.T
	layout   *layout.Snapshot
	backends map[foci.Group]*store.Backend
	onPull   func() // onPull runs before each pull of payloads. It may be nil.
}

func newRegroupRig(t *testing.T, from, target []foci.Group) *regroupRig {
	r := &regroupRig{t: t, backends: map[foci.Group]*store.Backend{}}
	l := switched(t).Clone()
	l.Backends, l.Moves, l.DefaultGroups = nil, nil, from
	for g := foci.Group(1); g <= 4; g++ {
		b := backend(t, byte(g))
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
		r.backends[g] = b
		l.Backends = append(l.Backends, layout.Backend{ID: b.ID(), Node: l.Nodes[0].ID, Group: g, Weight: 1, Points: []layout.Point{0}})
	}
	next, err := l.EditGroups().ChangeGroups("", target, nil)
	if err == nil {
		r.layout, err = layout.NewSnapshot(next)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// runUntil lets the backends work until the change has reached a stage, or has ended.
func (r *regroupRig) runUntil(stage regroup.Stage) {
	f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		layout: func() *layout.Snapshot { return r.layout }, linked: func(foci.NodeID) bool { return true },
		call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			b := r.backends[q.(wire.Aimed).Aim().Group]
			if q, is := q.(*wire.Have); is {
				state, err := b.Have(q.ID, q.Version, q.Hash, record.Shard{})
				return &wire.HaveReply{State: state}, nil, err
			}
			if q, is := q.(*wire.Pull); is && q.Part == wire.PullAll && r.onPull != nil {
				r.onPull()
			}
			return answer(b, q)
		},
		propose: func(_ context.Context, l *layout.Layout) (err error) {
			r.layout, err = layout.NewSnapshot(l)
			return err
		},
	}})
	for l := r.layout; l.Regroup != nil && l.Regroup.Stage != stage; l = r.layout {
		b := &l.Backends[slices.IndexFunc(l.Backends, func(b layout.Backend) bool { return l.HasRegroupWork(&b) })]
		f.regroup(r.t.Context(), &filling{to: r.backends[b.Group], pace: r.backends[b.Group].Device().NewTask(pace.Normal, nil), copied: new(copied)}, l, b)
	}
}

func (r *regroupRig) put(key string, at int64, groups ...foci.Group) {
	for _, g := range groups {
		storeIn(r.t, r.backends[g], key, record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: at, Nonce: 1}, Size: 1}, Payload: []byte("x")})
	}
}

func (r *regroupRig) promise(key string, groups ...foci.Group) {
	for _, g := range groups {
		q := wire.Prepare{ID: foci.ObjectID(foci.Name{Bucket: "bucket", Key: key}), Ballot: foci.Version{Time: time.Now().UnixNano(), Nonce: 1}}
		if reply, err := r.backends[g].Prepare(&q, share.Who{}); err != nil || reply.Outbid {
			r.t.Fatal(reply, err)
		}
	}
}

// expect checks how many records of an object a group has, and whether its content is in doubt.
func (r *regroupRig) expect(g foci.Group, key string, records int, inDoubt bool) {
	r.t.Helper()
	b, id := r.backends[g], foci.ObjectID(foci.Name{Bucket: "bucket", Key: key})
	state, stateErr := b.ReplicaState(id)
	log, _, err := b.Fetch(&wire.Fetch{ID: id, Limit: wire.MaxFetchEntries}, nil)
	promises := b.Promises().Of(id, &state)
	if err = cmp.Or(err, stateErr); err != nil || len(log.Entries) != records || promises.IsUnconfirmed(state.Base) != inDoubt {
		r.t.Errorf("group %d has %d records of %q with %+v (%v), want %d records and doubt %v", g, len(log.Entries), key, promises, err, records, inDoubt)
	}
}

func TestRemovalOfGroup(t *testing.T) {
	r := newRegroupRig(t, []foci.Group{1, 2, 3}, []foci.Group{1, 2})
	r.put("level one", 1, 3)
	r.put("ruled out", 1, 1)
	r.promise("ruled out", 2, 3)
	r.runUntil(regroup.Inherit)
	r.expect(2, "ruled out", 1, true)
	r.runUntil(regroup.Finished)
	r.expect(1, "ruled out", 1, true)
	r.expect(1, "level one", 1, false)
	r.expect(2, "level one", 1, false)
}

// TestHistoryOfASourceProvesNothing gives a source a record only below an unfinished newer write. The source's promise
// may have ruled the record out, and the next step may remove the only copy of the newer write.
func TestHistoryOfASourceProvesNothing(t *testing.T) {
	r := newRegroupRig(t, []foci.Group{1, 2, 3}, []foci.Group{1, 2})
	r.runUntil(regroup.Inherit)
	r.put("ruled out", 2, 2)
	r.put("ruled out", 1, 1, 2)
	r.promise("ruled out", 2, 3)
	r.runUntil(regroup.Finished)
	r.expect(1, "ruled out", 1, true)
}

func TestAdditionOfGroup(t *testing.T) {
	r := newRegroupRig(t, []foci.Group{1, 2, 3}, []foci.Group{1, 2, 3, 4})
	for at := range int64(2 * maxLogEntries) {
		r.put("long history", 1+at, 1, 2, 3)
	}
	r.runUntil(regroup.Merge)
	r.put("long history", 500, 2, 3)
	r.put("long history", 501, 1, 2, 3, 4)
	r.put("acknowledged", 1, 1, 2, 3)
	r.promise("acknowledged", 1, 2, 4)
	r.promise("ruled out", 2, 3)
	r.put("ruled out", 1, 1, 4)
	r.runUntil(regroup.Finished)
	r.expect(4, "long history", 2*maxLogEntries+2, false)
	r.expect(4, "acknowledged", 1, false)
	r.expect(4, "ruled out", 1, true)
}

// TestSmallPullsInheritDoubts moves a range in parts. The comparison of a small part does not start at the root of
// the digest tree, and the new owner must still inherit the doubts.
func TestSmallPullsInheritDoubts(t *testing.T) {
	from, id, v := backend(t, 1), foci.ID{}, foci.Version{Time: 1, Nonce: 1} // The first pull is the smallest.
	if err := from.Promises().Distrust(id, v, true); err != nil {
		t.Fatal(err)
	}
	s := switched(t)
	to, _, _ := takeOver(t, s, owners{s.Moves[0].TokenRanges[0].Owner: from, {}: backend(t, 2)}, 1<<20)
	if until := to.Promises().Of(id, &record.ReplicaState{Newest: v}).Inherited; until != v {
		t.Errorf("the object is in doubt until %v, want %v", until, v)
	}
}

// TestCopyEndsBesideFasterAppends appends a full page for each page that the joining group pulls.
func TestCopyEndsBesideFasterAppends(t *testing.T) {
	const limit = 12 * maxLogEntries
	r, appends := newRegroupRig(t, []foci.Group{1}, []foci.Group{1, 2}), 0
	r.onPull = func() {
		for range min(maxLogEntries, limit-appends) {
			appends++
			storeIn(t, r.backends[1], "log", record.Record{Entry: record.Entry{Op: record.OpAppend, Version: foci.Version{Time: int64(1 + appends), Nonce: 1}, Size: 1}, Payload: []byte("x")})
		}
	}
	r.put("log", 1, 1)
	r.runUntil(regroup.Merge)
	if appends == limit {
		t.Error("the copy did not end until the appends stopped")
	}
	r.onPull = nil
	r.runUntil(regroup.Finished)
	r.expect(2, "log", 1+appends, false)
}
