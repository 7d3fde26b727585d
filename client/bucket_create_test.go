package client_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestReusedNameInheritsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 3).dial(client.SessionOptions{}), t.Context()
		cl, n := s.Client(), foci.Name{Bucket: "reused", Key: "key"}
		defaults := cl.Bucket("fresh").Groups
		for i, o := range []client.BucketOptions{
			{},
			{Groups: []foci.Group{3}, Retention: &client.Retention{Versions: 3, Age: 1e9}},
			{Erasure: "2+1", AcceptLowerRedundancy: true, Versioning: client.VersioningSuspended},
			{Groups: []foci.Group{1, 2}, Quota: &client.Quota{Objects: 5}},
			{},
		} {
			checked(s.MakeBucket(ctx, n.Bucket, client.BucketSpec{BucketOptions: o}))(t)
			b, want := checked(s.StatBucket(ctx, n.Bucket))(t), o.Groups
			if want == nil && o.Erasure == "" {
				want = defaults
			}
			isPlaced := (b.Erasure != nil) == (o.Erasure != "") && (want == nil || slices.Equal(b.Groups, want))
			if !isPlaced || (b.Retention != nil) != (o.Retention != nil) || (b.Quota != nil) != (o.Quota != nil) || b.Versioning != o.Versioning {
				t.Errorf("bucket %d is %+v, want the options %+v", i, b, o)
			}
			wantKind(t, foci.NotFound, failed(s.Stat(ctx, n)))
			if o.Versioning == client.VersioningOff {
				checked(s.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{}))(t)
				checked(s.Remove(ctx, n))(t)
			}
			checked(0, cl.RemoveBucket(ctx, n.Bucket, client.BucketOptions{}))(t)
		}
	})
}

func TestNewHistoryLimitDoesNotKeepThePredecessorsObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 3).dial(client.SessionOptions{}), t.Context()
		n, spec := foci.Name{Bucket: "reused", Key: "key"}, client.BucketSpec{Retention: &client.Retention{Versions: 5, Age: time.Hour}}
		var deleted []foci.Version
		for i := range 2 {
			if i > 0 {
				checked(0, s.Client().RemoveBucket(ctx, n.Bucket, client.BucketOptions{}))(t)
			}
			checked(s.MakeBucket(ctx, n.Bucket, spec))(t)
			deleted = append(deleted, checked(s.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{}))(t).Version)
			checked(s.Remove(ctx, n))(t)
		}
		wantKind(t, foci.Gone, failed(s.Get(ctx, n, client.GetOptions{Version: deleted[0]})))
		checked(s.Get(ctx, n, client.GetOptions{Version: deleted[1]}))(t).Close()
	})
}

func TestAbandonedClaimIsNoBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 1).dial(client.SessionOptions{}), t.Context()
		for _, prefix := range []string{reserved.Marker, reserved.ACL} {
			checked(s.Put(ctx, reserved.Name(prefix, "claimed"), strings.NewReader("x"), 1, client.PutOptions{}))(t)
		}
		if checked(s.BucketExists(ctx, "claimed"))(t) {
			t.Error("the claim makes the bucket exist")
		}
		for b, err := range s.MatchingBuckets(ctx, []string{"claim*"}, "") {
			t.Errorf("the listing has bucket %q, error %v", b.Name, err)
		}
		checked(s.RegisterBucket(ctx, "claimed"))(t)
		wantKind(t, foci.NotFound, failed(s.Stat(ctx, reserved.Name(reserved.ACL, "claimed"))))
	})
}

func TestConcurrentCreationsDoNotMix(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3), t.Context()
		tags := []client.BucketRecord{{Kind: reserved.Tags, Data: []byte("<Tagging/>")}}
		locked := client.BucketSpec{ObjectLock: &client.BucketLock{}}
		for _, name := range []string{"first", "second", "third"} {
			specs := []client.BucketSpec{locked, locked, {Records: tags}}
			errs := make([]error, len(specs))
			var wg sync.WaitGroup
			for i, spec := range specs {
				s := c.dial(client.SessionOptions{})
				wg.Go(func() { errs[i] = failed(s.MakeBucket(ctx, name, spec)) })
			}
			wg.Wait()
			winner := slices.Index(errs, nil)
			for i, err := range errs {
				if i != winner && !errors.Is(err, client.ErrBucketExists) {
					t.Fatalf("the creations end with %v, want one success", errs)
				}
			}
			s := c.dial(client.SessionOptions{})
			hasLock := checked(s.StatBucket(ctx, name))(t).ObjectLock != nil
			hasTags := failed(s.Stat(ctx, reserved.Name(reserved.Tags, name))) == nil
			if hasLock != (winner < 2) || hasTags != (winner == 2) {
				t.Errorf("creation %d has won, and the bucket has lock %t and tags %t", winner, hasLock, hasTags)
			}
		}
	})
}

func TestResumedCreationRefusesAnotherEntry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 1).dial(client.SessionOptions{}), t.Context()
		locked := client.BucketSpec{ObjectLock: &client.BucketLock{}}
		checked(0, s.Client().CreateBucket(ctx, "vault", client.BucketOptions{}))(t)
		checked(0, client.Claim(ctx, s, "vault", locked))(t)
		if _, err := s.MakeBucket(ctx, "vault", locked); !errors.Is(err, client.ErrBucketExists) {
			t.Errorf("the creation of a locked bucket gives %v, and the bucket is %+v", err, s.Client().Bucket("vault"))
		}
	})
}
