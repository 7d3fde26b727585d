package mirror

import (
	"testing"

	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestSiteRebuiltWithTheSameKey replaces the second site, and leaves the destination's definition unchanged.
func TestSiteRebuiltWithTheSameKey(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first, second := newS3SiteOf(t, 1, nil), serveS3Site(t, startS3Cluster(t, 1, nil))
		first.runJobs(t)
		d := first.drill(t, second, destination.Foci, s3Plain, 0)
		d.from.put("oldest", "1")
		d.from.put("old", "2")
		d.add(Spec{})
		d.catchUp()

		s3Must(t, second.cluster.Rebuild(t.TempDir()))
		d.to.Store = serveS3Site(t, second.cluster).gateway.store(t)
		d.to.create(false)
		d.to.put("oldest", "1") // With this copy, only the cluster's identity reveals the loss.
		d.from.put("new", "3")
		d.await()
		d.to.want("old", "2")
		d.to.want("new", "3")
	})
}
