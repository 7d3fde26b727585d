package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func wantCause(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("%s: got %v, want %v", what, err, want)
	}
}

func putZeros(t *testing.T, s *client.Session, bucket, key string, size int) error {
	_, err := s.Put(t.Context(), foci.Name{Bucket: bucket, Key: key}, bytes.NewReader(make([]byte, size)), int64(size), client.PutOptions{})
	return err
}

func TestPrefixQuotaLimitsEveryKindOfBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cl := t.Context(), newCluster(t, 1).dialWith(client.Config{})
		s := cl.Session(client.SessionOptions{})
		wantCause(t, "the quota", bucketlayout.SetPrefixQuota(ctx, cl, "acme-", bucketlayout.PrefixQuotaOptions{Bytes: new(int64(100)), Buckets: new(int64(3))}), nil)
		wantCause(t, "a reserved prefix", bucketlayout.SetPrefixQuota(ctx, cl, "foci.", bucketlayout.PrefixQuotaOptions{}), foci.Invalid)
		wantCause(t, "an overlap", bucketlayout.SetPrefixQuota(ctx, cl, "acme-corp-", bucketlayout.PrefixQuotaOptions{}), foci.PreconditionFailed)
		wantCause(t, "an accepted overlap", bucketlayout.SetPrefixQuota(ctx, cl, "acme-corp-", bucketlayout.PrefixQuotaOptions{Objects: new(int64(1)), AcceptOverlap: true}), nil)

		wantCause(t, "a file system", cl.CreateBucket(ctx, "acme-fs", client.BucketOptions{FileSystem: true}), nil)
		wantCause(t, "a first write", putZeros(t, s, "acme-corp-a", "a", 60), nil)
		wantCause(t, "the inner quota", putZeros(t, s, "acme-corp-a", "b", 1), foci.ErrQuotaExceeded)
		_, err := s.RegisterBucket(ctx, "acme-b")
		wantCause(t, "a marker", err, nil)
		wantCause(t, "a fourth bucket", cl.CreateBucket(ctx, "acme-c", client.BucketOptions{}), foci.ErrQuotaExceeded)
		wantCause(t, "a fourth bucket by a write", putZeros(t, s, "acme-c", "a", 1), foci.ErrQuotaExceeded)
		wantCause(t, "the outer quota", putZeros(t, s, "acme-b", "a", 41), foci.ErrQuotaExceeded)
		wantCause(t, "another prefix", putZeros(t, s, "acme", "a", 1000), nil)
		if q, err := s.EffectiveQuota(ctx, "acme-fs"); err != nil || q != (client.Quota{Bytes: 40}) {
			t.Errorf("the file system may hold %+v: %v", q, err)
		}
		want := bucketlayout.PrefixUsage{PrefixQuota: bucketlayout.PrefixQuota{Prefix: "acme-", Bytes: 100, Buckets: 3, MaxRetentionDays: 365}, UsedBytes: 60, UsedObjects: 1, UsedBuckets: 3}
		if all, err := bucketlayout.PrefixUsages(ctx, s); err != nil || len(all) != 2 || all[0] != want {
			t.Errorf("the usage is %+v: %v", all, err)
		}

		wantCause(t, "a lower limit", bucketlayout.SetPrefixQuota(ctx, cl, "acme-", bucketlayout.PrefixQuotaOptions{Bytes: new(int64(50))}), nil)
		_, err = s.Remove(ctx, foci.Name{Bucket: "acme-corp-a", Key: "a"})
		wantCause(t, "a delete above the quota", err, nil)
		wantCause(t, "a write after the delete", putZeros(t, s, "acme-c", "a", 50), nil)
		wantCause(t, "the removal", bucketlayout.RemovePrefixQuota(ctx, cl, "acme-", ""), nil)
		wantCause(t, "a write without a quota", putZeros(t, s, "acme-d", "a", 1000), nil)
	})
}

// TestPrefixQuotaSpansNodes fills a quota on one node. The other nodes have confirmed their figures, and learn of the write by a poll.
func TestPrefixQuotaSpansNodes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cl := newManual(t, 3, 1, nil).dialWith(client.Config{})
		s := cl.Session(client.SessionOptions{})
		wantCause(t, "the quota", bucketlayout.SetPrefixQuota(t.Context(), cl, "acme-", bucketlayout.PrefixQuotaOptions{Bytes: new(int64(1000))}), nil)
		for i := range 12 { // The keys are on all nodes.
			wantCause(t, "an empty object", putZeros(t, s, "acme-a", fmt.Sprint("key-", i), 0), nil)
		}
		wantCause(t, "the large object", putZeros(t, s, "acme-b", "full", 1000), nil)
		for i := range 12 {
			key := fmt.Sprint("key-", i)
			testwait.Until(t, patience, "a refusal of "+key, func() error {
				if err := putZeros(t, s, "acme-a", key, 1); err != nil {
					wantCause(t, key, err, foci.ErrQuotaExceeded)
					return nil
				}
				return errors.Join(errors.New("the put was accepted"), putZeros(t, s, "acme-a", key, 0))
			})
		}
		_, err := s.Remove(t.Context(), foci.Name{Bucket: "acme-b", Key: "full"})
		wantCause(t, "the delete", err, nil)
		for i := range 12 {
			wantCause(t, "a put after the delete", putZeros(t, s, "acme-a", fmt.Sprint("key-", i), 1), nil)
		}
	})
}

// TestRemovedEntriesCountAgainstAQuota removes buckets that stay in the layout, because they have their own retention.
func TestRemovedEntriesCountAgainstAQuota(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cl := t.Context(), newCluster(t, 1).dialWith(client.Config{})
		s, withEntry := cl.Session(client.SessionOptions{}), client.BucketOptions{Retention: &client.Retention{Versions: 1}}
		wantCause(t, "the quota", bucketlayout.SetPrefixQuota(ctx, cl, "acme-", bucketlayout.PrefixQuotaOptions{Buckets: new(int64(2))}), nil)
		for _, name := range []string{"acme-a", "acme-b"} {
			wantCause(t, "a creation", cl.CreateBucket(ctx, name, withEntry), nil)
			wantCause(t, "a removal", cl.RemoveBucket(ctx, name, client.BucketOptions{}), nil)
		}
		wantCause(t, "a third entry", cl.CreateBucket(ctx, "acme-c", withEntry), foci.ErrQuotaExceeded)
		_, err := s.RegisterBucket(ctx, "acme-c")
		wantCause(t, "a third name by a marker", err, foci.ErrQuotaExceeded)
		wantCause(t, "a third name by a write", putZeros(t, s, "acme-c", "a", 1), foci.ErrQuotaExceeded)
		wantCause(t, "a reused name", cl.CreateBucket(ctx, "acme-a", withEntry), nil)
		testwait.Until(t, time.Hour, "the removed bucket to leave the layout", func() error {
			_, err := s.RegisterBucket(ctx, "acme-c")
			return err
		})
	})
}
