package s3

import (
	"fmt"
	"sync"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestCreateBucketAppliesDefaultErasure(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		cl := d.s.s.Client()
		d.bucket("before")
		d.bucket("reused")
		d.want(d.do("PUT", "/reused/key", "x"), 200, "")
		d.want(d.do("DELETE", "/reused/key", ""), 204, "")
		d.want(d.do("DELETE", "/reused", ""), 204, "")

		d.check(bucketlayout.SetDefaultErasure(t.Context(), cl, "2+1", nil, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))
		d.bucket("plain")
		d.bucket("reused")
		d.lockedBucket("locked")
		d.want(d.do("DELETE", "/plain", ""), 204, "")
		d.bucket("plain")
		content := noise(600 << 10)
		for _, name := range []string{"plain", "reused", "locked"} {
			if b := cl.Bucket(name); b.Erasure == nil || b.Erasure.Code != "2+1" || (b.ObjectLock != nil) != (name == "locked") {
				t.Errorf("the new bucket is %+v", b)
			}
			d.want(d.do("PUT", "/"+name+"/large", content), 200, "")
			d.holds("/"+name+"/large", content)
		}

		var creating sync.WaitGroup
		for i := range testmain.Size(8, 24) {
			creating.Go(func() {
				name := fmt.Sprint("concurrent-", i)
				if a := d.do("PUT", "/"+name, ""); a.status != 200 || cl.Bucket(name).Erasure == nil {
					t.Errorf("bucket %s has no code: %d %s", name, a.status, a.body)
				}
				if a := d.do("DELETE", "/"+name, ""); a.status != 204 {
					t.Errorf("deleting bucket %s: %d %s", name, a.status, a.body)
				}
			})
		}
		creating.Wait()

		d.do("PUT", "/before", "") // Creating an existing bucket again must not convert it.
		d.check(bucketlayout.SetDefaultErasure(t.Context(), cl, client.ErasureOff, nil, bucketlayout.GroupOptions{}))
		d.bucket("after")
		for _, name := range []string{"before", "after"} {
			if b := cl.Bucket(name); b.Erasure != nil {
				t.Errorf("bucket %s has the code %+v", name, b.Erasure)
			}
		}
	})
}
