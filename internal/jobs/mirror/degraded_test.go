package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestDestinationNodeDown stops one of the destination's three nodes.
func TestDestinationNodeDown(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, site := t.Context(), newS3SiteOf(t, 3, nil)
		from := (&fociRig{T: t}).cluster(1, true)
		rig := func(bucket string, settings client.BucketSettings) *fociRig {
			r := &fociRig{T: t, from: from, to: site.client.Session(client.SessionOptions{}), bucket: bucket, spec: Spec{ID: bucket, Bucket: bucket}}
			_, err := from.RegisterBucket(ctx, bucket)
			r.must(err)
			r.must(from.Client().SetBucket(ctx, bucket, settings))
			_, err = r.target().Prepare(ctx)
			r.must(err)
			return r
		}
		locked, old := rig("locked", s3Locked), rig("old", s3Versioned)
		s3Must(t, site.cluster.Stop(2))
		testwait.True(t, s3Patience, "the other nodes notice the loss", func() bool {
			return !site.cluster.Nodes[0].Peer().GroupReachable(3) && !site.cluster.Nodes[1].Peer().GroupReachable(3)
		})

		// Every version arrives, although the lock of the first version must wait.
		lock := client.PutOptions{Lock: client.ObjectLock{Mode: client.Governance, RetainUntil: time.Now().Add(time.Hour)}}
		locked.putWith(from, "a", lock)
		locked.putWith(from, "b", lock)
		for range 2 {
			if err := locked.try(); !runner.IsDeferred(err) || !strings.Contains(err.Error(), "but not its lock") {
				t.Fatalf("got %v, want a deferral that names the lock", err)
			}
			locked.want("b a", Differs, Differs)
		}

		// A version that needs every group does not occupy a task until its deadline.
		id := foci.Version{Time: time.Now().Add(-24 * time.Hour).UnixNano(), Nonce: 1}
		_, err := from.PutVersion(ctx, old.name(), strings.NewReader("c"), 1, client.PutVersionOptions{ID: id})
		s3Must(t, err)
		testwait.Until(t, s3Patience, "the old version is deferred", func() error {
			// An attempt waits until the relays have told the client that the node is down.
			target := old.target().(*fociTarget)
			target.session = target.session.With(client.SessionOptions{Timeout: 2 * time.Second})
			if err := target.Sync(ctx, Work{Key: "key", Full: true}); !runner.IsDeferred(err) {
				return foci.Errorf(foci.Busy, "got %v", err)
			}
			return nil
		})

		s3Must(t, site.cluster.Start(2))
		testwait.Until(t, s3Patience, "the locks arrive", locked.try)
		testwait.Until(t, s3Patience, "the old version arrives", old.try)
		locked.want("b a")
		old.want("c")
	})
}
