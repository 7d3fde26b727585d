package client_test

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

var paper = foci.Name{Bucket: "papers", Key: "k"}

func putPaper(t *testing.T, s *client.Session, size int) foci.Version {
	t.Helper()
	return checked(s.Put(t.Context(), paper, bytes.NewReader(make([]byte, size)), int64(size), client.PutOptions{}))(t).Version
}

// wantPapers checks that exactly the versions in all[expired:] are listed and readable.
func wantPapers(t *testing.T, s *client.Session, all []foci.Version, expired int) {
	t.Helper()
	var listed []foci.Version
	for e, err := range s.History(t.Context(), paper) {
		listed = append(listed, checked(e, err)(t).Version)
	}
	if !slices.Equal(listed, all[expired:]) {
		t.Fatalf("the history is %v, want %v", listed, all[expired:])
	}
	for _, v := range all[:expired] {
		wantKind(t, foci.Gone, failed(s.Get(t.Context(), paper, client.GetOptions{Version: v})))
	}
	for _, v := range listed {
		r := checked(s.Get(t.Context(), paper, client.GetOptions{Version: v}))(t)
		checked(io.Copy(io.Discard, r))(t)
		_ = r.Close()
	}
}

func keepFor(age time.Duration, confirmed bool) client.HistoryChange {
	return client.HistoryChange{Age: &age, AcceptDeletion: confirmed}
}

func TestBucketHistoryShrinksAndGrows(t *testing.T) {
	t.Parallel()
	c := newClusterWith(t, 3, 3, func(_ int, nc *node.Config) { nc.HistoryAge = time.Hour })
	s, ctx := c.dial(client.SessionOptions{}), t.Context()
	set := func(h client.HistoryChange) (*client.HistoryPlan, error) {
		return s.Client().SetBucketHistory(ctx, paper.Bucket, h)
	}
	all := []foci.Version{putPaper(t, s, 5<<20), putPaper(t, s, 1), putPaper(t, s, 2)}
	wantKind(t, foci.PreconditionFailed, failed(set(keepFor(time.Minute, false))))
	if p := checked(set(keepFor(2*time.Hour, false)))(t); !p.Inherited || p.From.Age != time.Hour {
		t.Errorf("the plan is %+v, want a change from the nodes' setting", p)
	}
	wantPapers(t, s, all, 0)

	c.stop(2)
	checked(set(keepFor(0, true)))(t)
	wantKind(t, foci.Unreachable, failed(set(keepFor(time.Hour, false))))
	c.start(2)
	testwait.True(t, time.Minute, "the expired chunks are freed", func() bool {
		nodes, _ := s.Client().Nodes(ctx)
		for _, n := range nodes {
			if n.Node != nil && n.Node.Freed > 0 {
				return true
			}
		}
		return false
	})
	testwait.True(t, time.Minute, "all nodes accept a longer retention", func() bool { return failed(set(keepFor(time.Hour, false))) == nil })
	c.stop(1)
	c.start(1)
	wantPapers(t, s, append(all, putPaper(t, s, 3)), 2)
}

func TestFirstBucketHistoryRevivesNothing(t *testing.T) {
	t.Parallel()
	c := newClusterWith(t, 1, 1, func(_ int, nc *node.Config) { nc.Auth, nc.HistoryAge = auth.WithKey(auth.Key{1}), -1 })
	admin, user := c.dialWith(client.Config{Credential: credential(t, "*=r,admin")}), c.dialWith(client.Config{Credential: credential(t, "*=rw")})
	s, ctx := user.Session(client.SessionOptions{}), t.Context()
	all := []foci.Version{putPaper(t, s, 1), putPaper(t, s, 2)}
	wantKind(t, foci.Denied, failed(user.SetBucketHistory(ctx, paper.Bucket, keepFor(time.Hour, true))))
	wantKind(t, foci.Invalid, failed(admin.SetBucketHistory(ctx, paper.Bucket, keepFor(-1, true))))
	checked(admin.SetBucketHistory(ctx, paper.Bucket, keepFor(time.Hour, false)))(t)
	c.stop(0)
	c.start(0)
	s = c.dialWith(client.Config{Credential: credential(t, "*=rw")}).Session(client.SessionOptions{})
	wantKind(t, foci.Gone, failed(s.Void(ctx, paper, all[1])))
	wantPapers(t, s, append(all, putPaper(t, s, 3)), 1)
}

func TestBucketHistoryNeedsLevel3(t *testing.T) {
	t.Parallel()
	s := newClusterAt(t, feature.Protection, nil).dial(client.SessionOptions{})
	putPaper(t, s, 1)
	wantKind(t, foci.KindOf(feature.Recovery.Refuse("")), failed(s.Client().SetBucketHistory(t.Context(), paper.Bucket, keepFor(time.Hour, true))))
	wantLevel(t, s, feature.Protection)
}
