package s3

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// TestQuotaOnFourDisks uploads until a quota refuses, deletes everything, and then uses the whole quota at once.
func TestQuotaOnFourDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Disks: [][]int64{{1 << 30, 1 << 30, 1 << 30, 1 << 30}}})
		d, admin := newDoorOn(t, c), client.Hosted(c.Nodes[0].Peer())
		d.bucket("own")
		d.bucket("acme-files")
		d.check(admin.SetBucket(t.Context(), "own", client.BucketSettings{Quota: &client.Quota{Bytes: 1000}}))
		d.check(bucketlayout.SetPrefixQuota(t.Context(), admin, "acme-", bucketlayout.PrefixQuotaOptions{Bytes: new(int64(1000))}))
		for _, bucket := range []string{"/own/", "/acme-files/"} {
			var stored []string
			for i := 0; i < len(stored)+3; i++ {
				target := fmt.Sprint(bucket, i)
				if a := d.do("PUT", target, strings.Repeat("x", 100)); a.status == 200 && i < 100 {
					stored = append(stored, target)
				} else {
					d.want(a, 403, "QuotaExceeded")
					d.want(d.do("GET", target, ""), 404, "")
				}
			}
			for _, target := range stored {
				d.want(d.do("DELETE", target, ""), 204, "")
			}
			whole := bucket + "whole"
			aborted := d.begun(whole)
			d.part(whole, aborted, 1, strings.Repeat("x", 1000))
			d.want(d.do("DELETE", whole+"?uploadId="+aborted, ""), 204, "")
			id := d.begun(whole)
			d.want(d.do("POST", whole+"?uploadId="+id, complete(d.part(whole, id, 1, strings.Repeat("x", 1000)))), 200, "ETag")
		}
	})
}
