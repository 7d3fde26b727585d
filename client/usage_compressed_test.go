package client_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// storeCompressible stores an object that compresses to about a quarter of its size.
func (b usageBucket) storeCompressible(key string, size int) {
	b.t.Helper()
	content, random := make([]byte, size), rand.NewChaCha8([32]byte{})
	for at := 0; at < size; at += 4096 {
		_, _ = random.Read(content[at:min(size, at+1024)]) // Read never fails.
	}
	if _, err := b.Put(b.t.Context(), b.name(key), bytes.NewReader(content), int64(size), client.PutOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

func TestUsageAndPreviewCountStoredBytes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const inline, large = 1 << 20, foci.MaxPayload + 1<<20
		const content = inline + large
		b := newUsageBucket(t, newCluster(t, 3), client.BucketSettings{Compression: client.CompressionOn})
		b.storeCompressible("inline", inline)
		b.storeCompressible("large", large)
		u := checked(b.Usage(t.Context(), "counted"))(t)
		if u.TotalBytes() != content || u.StoredBytes < content/4 || u.StoredBytes > content/2 {
			t.Fatalf("the usage is %+v, want %d bytes that are stored in about a quarter of that", u, content)
		}
		if err := b.Client().SetBucket(t.Context(), "counted", client.BucketSettings{Quota: &client.Quota{Bytes: content}}); err != nil {
			t.Fatal(err)
		}
		b.wantRefusal(b.put("more", 1, client.PutOptions{})) // The quota counts the content's size.

		r := checked(bucketlayout.RedundancyOf(t.Context(), b.Session, "counted"))(t)
		if r.ContentBytes != content || r.SavedBytes != content-u.StoredBytes || r.DiskBytes != 3*u.StoredBytes {
			t.Errorf("the redundancy is %+v, want three replicas of %d bytes", r, u.StoredBytes)
		}

		dryRun := bucketlayout.GroupOptions{DryRun: true, AcceptLowerRedundancy: true}
		plan := checked(bucketlayout.SetErasure(t.Context(), b.Client(), "counted", "2+1", []foci.Group{1, 2, 3}, dryRun))(t)
		isAbout := func(got uint64, factor float64) bool {
			want := factor * float64(u.StoredBytes)
			return float64(got) > 0.99*want && float64(got) < 1.01*want
		}
		if s := plan.Space; s == nil || !isAbout(s.DiskBefore, 3) || !isAbout(s.DiskAfter, 1.5) {
			t.Errorf("the preview has the space %+v, want 3 and then 1.5 times %d bytes", s, u.StoredBytes)
		}
	})
}
