package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestMirrorBetweenCompressedAndPlainBuckets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := (&fociRig{T: t}).cluster(1, true)
		for from, to := range map[client.Compression]client.Compression{"on": "off", "off": "on"} {
			r := &fociRig{T: t, from: s, to: (&fociRig{T: t}).cluster(1, true), bucket: "from-" + string(from)}
			r.spec = Spec{ID: "id-" + r.bucket, Bucket: r.bucket}
			r.must(r.from.Client().CreateBucket(t.Context(), r.bucket, client.BucketOptions{Compression: from}))
			r.must(r.from.Client().SetBucket(t.Context(), r.bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
			r.must(r.to.Client().CreateBucket(t.Context(), r.bucket, client.BucketOptions{Compression: to}))
			_, err := r.target().Prepare(t.Context())
			r.must(err)
			r.put("a" + strings.Repeat(" ", 100_000))
			r.put("b" + strings.Repeat(" ", foci.MaxPayload))
			r.sync()
			r.want("b a")
			r.wantEqual()
			r.wantCompressed(r.from, from == client.CompressionOn)
			r.wantCompressed(r.to, to == client.CompressionOn)
		}
	})
}

func (r *fociRig) wantCompressed(s *client.Session, want bool) {
	r.Helper()
	testwait.Until(r.T, time.Minute, "the usage shows the bucket's own compression", func() error {
		u, err := s.Usage(r.Context(), r.bucket)
		if err == nil && (u.TotalBytes() < foci.MaxPayload || u.StoredBytes < u.TotalBytes()/2 != want) {
			return fmt.Errorf("bucket %s has the usage %+v", r.bucket, u)
		}
		return err
	})
}

func s3Compressed(rig func(client.BucketSettings) *s3Rig) {
	r := rig(client.BucketSettings{Compression: client.CompressionOn}).with(Spec{})
	for key, size := range map[string]int{"record": 100_000, "chunks": foci.MaxPayload + 100_000} {
		content := strings.Repeat("0123456789", size/10)
		r.from.put(key, content)
		r.sync(Work{Key: key})
		if r.to.history(key) != content {
			r.t.Errorf("the copy of %q has other content", key)
		}
	}
	r.wantFindings()
}
