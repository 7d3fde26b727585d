package s3

import (
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestCreateBucketAppliesDefaultCompression(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 1))
		cl := d.s.s.Client()
		d.check(bucketlayout.SetDefaultCompression(t.Context(), cl, client.CompressionOff, ""))
		d.bucket("before")
		d.check(bucketlayout.SetDefaultCompression(t.Context(), cl, client.CompressionAll, ""))
		if got := cl.Bucket("before").Compression; got != client.CompressionAll {
			t.Errorf("a bucket without settings has compression %q instead of the default", got)
		}
		d.lockedBucket("during") // A bucket with settings keeps its compression.
		d.bucket("reused")
		d.want(d.do("DELETE", "/reused", ""), 204, "")
		d.check(bucketlayout.SetDefaultCompression(t.Context(), cl, client.CompressionOff, ""))
		d.bucket("reused")
		for name, want := range map[string]client.Compression{"before": "", "during": client.CompressionAll, "reused": ""} {
			if got := cl.Bucket(name).Compression; got != want {
				t.Errorf("bucket %s has compression %q, want %q", name, got, want)
			}
		}
	})
}
