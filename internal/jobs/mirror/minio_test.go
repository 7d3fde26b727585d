package mirror

import (
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/test/process"
)

func TestMinIOTarget(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	m := process.StartMinIO(t)
	to := s3Endpoint{m.URL, destination.Secret{AccessKey: m.AccessKey, SecretKey: m.SecretKey}, true}
	for name, test := range storeTests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site := serveS3Site(t, testcluster.StartInRealTime(t, testcluster.Config{Tables: testcluster.Nodes(1)}))
			test(func(settings client.BucketSettings) *s3Rig { return site.rig(t, to, settings) })
		})
	}
}
