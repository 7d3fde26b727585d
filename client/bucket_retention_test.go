package client_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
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

func keepFor(age time.Duration, confirmed bool) bucketlayout.HistoryChange {
	return bucketlayout.HistoryChange{Age: &age, AcceptDeletion: confirmed}
}

func TestBucketHistoryShrinksAndGrows(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, nc *node.Config) { nc.HistoryAge = time.Hour })
		s, ctx := c.dial(client.SessionOptions{}), t.Context()
		set := func(h bucketlayout.HistoryChange) (*bucketlayout.HistoryPlan, error) {
			return bucketlayout.SetBucketHistory(ctx, s.Client(), paper.Bucket, h)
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
		awaitFreed(t, s)
		testwait.True(t, time.Minute, "all nodes accept a longer retention", func() bool { return failed(set(keepFor(time.Hour, false))) == nil })
		c.stop(1)
		c.start(1)
		wantPapers(t, s, append(all, putPaper(t, s, 3)), 2)
	})
}

func TestFirstBucketHistoryRevivesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth, nc.HistoryAge = auth.WithKey(auth.Key{1}), -1 })
		admin, user := c.dialWith(client.Config{Credential: credential(t, "*=r,admin")}), c.dialWith(client.Config{Credential: credential(t, "*=rw")})
		s, ctx := user.Session(client.SessionOptions{}), t.Context()
		all := []foci.Version{putPaper(t, s, 1), putPaper(t, s, 2)}
		time.Sleep(time.Second)
		wantKind(t, foci.Denied, failed(bucketlayout.SetBucketHistory(ctx, user, paper.Bucket, keepFor(time.Hour, true))))
		wantKind(t, foci.Invalid, failed(bucketlayout.SetBucketHistory(ctx, admin, paper.Bucket, keepFor(-1, true))))
		checked(bucketlayout.SetBucketHistory(ctx, admin, paper.Bucket, keepFor(time.Hour, false)))(t)
		time.Sleep(time.Second)
		c.stop(0)
		c.start(0)
		s = c.dialWith(client.Config{Credential: credential(t, "*=rw")}).Session(client.SessionOptions{})
		wantKind(t, foci.Gone, failed(s.Void(ctx, paper, all[1])))
		wantPapers(t, s, append(all, putPaper(t, s, 3)), 1)
	})
}

// expireHistory lets all history of the bucket expire, and then keeps new history for an hour.
func expireHistory(t *testing.T, s *client.Session) {
	t.Helper()
	time.Sleep(time.Second) // The change must be later than the writes before it, and earlier than those after it.
	defer time.Sleep(time.Second)
	checked(bucketlayout.SetBucketHistory(t.Context(), s.Client(), paper.Bucket, keepFor(0, true)))(t)
	checked(bucketlayout.SetBucketHistory(t.Context(), s.Client(), paper.Bucket, keepFor(time.Hour, false)))(t)
}

func TestBucketHistorySurvivesIndexRebuild(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		s := c.dial(client.SessionOptions{})
		all := []foci.Version{putPaper(t, s, 1), putPaper(t, s, 2)}
		expireHistory(t, s)
		all = append(all, putPaper(t, s, 3))
		c.stop(0)
		index := filepath.Join(c.segments(0)[0], "..", "..", "index")
		checked(os.Stat(index))(t)
		checked(0, os.RemoveAll(index))(t)
		c.start(0)
		wantPapers(t, c.dial(client.SessionOptions{}), all, 1)
	})
}

// awaitFreed waits until a node has freed chunks. A node waits 30 seconds between two scans for expired manifest records,
// and 30 more after a refusal.
func awaitFreed(t *testing.T, s *client.Session) {
	t.Helper()
	testwait.True(t, 3*time.Minute, "the expired chunks are freed", func() bool {
		nodes, _ := peer.Nodes(t.Context(), s.Client())
		for _, n := range nodes {
			if n.Node != nil && n.Node.Freed > 0 {
				return true
			}
		}
		return false
	})
}

func TestBucketHistorySparesLocksAndUploads(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const size = 5 << 20
		s, ctx := newCluster(t, 1).dial(client.SessionOptions{}), t.Context()
		putPaper(t, s, size)
		all := []foci.Version{putPaper(t, s, 1)}
		lock := client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{Mode: client.Compliance, Days: 1}}
		checked(0, s.Client().SetBucket(ctx, paper.Bucket, lock))(t)
		all = append(all, putPaper(t, s, size), putPaper(t, s, 2))
		upload := checked(s.Upload(paper))(t)
		part := checked(upload.Part(ctx, 1, bytes.NewReader(make([]byte, size)), size))(t)

		expireHistory(t, s)
		awaitFreed(t, s)
		all = append(all, checked(upload.Complete(ctx, []client.Part{part}, client.PutOptions{}))(t).Version)
		wantPapers(t, s, all, 0)
		if got := checked(s.ObjectLock(ctx, paper, client.VersionID(all[1].String())))(t); got.Mode != client.Compliance {
			t.Errorf("the lock is %+v, want compliance retention", got)
		}
	})
}

// The cluster starts with the layout that a crash between the two steps of a change leaves.
func TestInterruptedBucketHistoryResumes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newClusterWith(t, 1, func(_ int, nc *node.Config) {
			nc.Layout.Buckets = map[string]layout.Bucket{paper.Bucket: {
				Groups: nc.Layout.DefaultGroups, HistoryLimit: &layout.HistoryLimit{Age: time.Hour},
				PastHistoryLimit: &layout.PastHistoryLimit{Former: []compaction.Former{{}}, Pending: nc.Layout.Epoch},
			}}
		}).dial(client.SessionOptions{})
		testwait.True(t, time.Minute, "replaced content stays readable", func() bool {
			replaced := putPaper(t, s, 1)
			putPaper(t, s, 2)
			r, err := s.Get(t.Context(), paper, client.GetOptions{Version: replaced})
			return err == nil && r.Close() == nil
		})
	})
}

func TestBucketHistoryDuringChangeOfGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		rate := int64(1) // The copy cannot end at this rate.
		c, ctx := newClusterWith(t, 3, func(_ int, nc *node.Config) { nc.FillRate = rate }), t.Context()
		s := c.dial(client.SessionOptions{})
		admin := s.Client()
		checked(0, admin.CreateBucket(ctx, paper.Bucket, client.BucketOptions{Groups: []foci.Group{1}}))(t)
		all := []foci.Version{putPaper(t, s, 1), putPaper(t, s, 9<<20)}
		plan := checked(bucketlayout.ChangeGroups(ctx, admin, paper.Bucket, []foci.Group{2}, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))(t)
		expireHistory(t, s)
		all = append(all, putPaper(t, s, 3))
		if bucketlayout.BucketGroupChange(ctx, admin, paper.Bucket) == nil {
			t.Fatal("the change of groups has already ended")
		}
		wantPapers(t, s, all, 1)

		rate = 0
		for i := range 2 {
			c.stop(i)
			c.start(i)
		}
		checked(0, bucketlayout.WaitForGroups(ctx, admin, plan, nil))(t)
		wantPapers(t, s, all, 1)
	})
}
