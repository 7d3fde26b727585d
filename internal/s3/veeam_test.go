package s3

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestVeeamReadsCapacity(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const folder = "/.system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/"
		type report struct{ Capacity, Available, Used int64 }
		c := testcluster.Start(t, testcluster.Config{Disks: [][]int64{{1 << 30}}})
		d, admin := newDoorOn(t, c), client.Hosted(c.Nodes[0].Peer())
		read := func(by *door, bucket string) (r report) {
			t.Helper()
			bubble.Sleep(5 * time.Second) // The usage of a prefix is cached.
			d.check(xml.Unmarshal([]byte(by.want(by.do("GET", "/"+bucket+folder+"capacity.xml", ""), 200, "<CapacityInfo>").body), &r))
			return r
		}
		for _, bucket := range []string{"acme-veeam", "acme-other"} {
			d.bucket(bucket)
			d.store("/"+bucket+"/a", strings.Repeat("x", 100))
		}
		tenant, stranger := d.addUser("tenant", "acme-veeam=rw").door, d.addUser("stranger", "other=rw").door
		tenant.want(tenant.do("GET", "/acme-veeam"+folder+"system.xml", ""), 200, "<CapacityInfo>true<")
		tenant.want(tenant.do("HEAD", "/acme-veeam"+folder+"system.xml", ""), 200, "")
		d.want(d.do("GET", "/missing"+folder+"system.xml", ""), 404, "NoSuchBucket")
		if r := read(tenant, "acme-veeam"); r.Used != 100 || r.Available < 100<<20 || r.Capacity > 1<<30 || r.Capacity != r.Used+r.Available {
			t.Errorf("a bucket without a quota on a disk of 1 GiB reports %+v", r)
		}
		for _, step := range []struct{ own, prefix, capacity int64 }{{0, 5 << 30, 5<<30 - 100}, {1000, 2000, 1000}, {1000, 500, 400}, {50, 500, 50}} {
			d.check(admin.SetBucket(t.Context(), "acme-veeam", client.BucketSettings{Quota: &client.Quota{Bytes: step.own}}))
			d.check(bucketlayout.SetPrefixQuota(t.Context(), admin, "acme-", bucketlayout.PrefixQuotaOptions{Bytes: &step.prefix}))
			if got, want := read(tenant, "acme-veeam"), (report{step.capacity, max(step.capacity-100, 0), 100}); got != want {
				t.Errorf("with the quotas %+v, the bucket reports %+v, want %+v", step, got, want)
			}
		}

		d.check(bucketlayout.RemovePrefixQuota(t.Context(), admin, "acme-", ""))
		capacity := "/acme-other" + folder + "capacity.xml"
		stranger.want(stranger.do("GET", capacity, ""), 403, "AccessDenied")
		d.want(d.do("PUT", "/acme-other?policy", publicPolicy("acme-other")), 204, "")
		stranger.want(stranger.do("GET", capacity, ""), 403, "AccessDenied")
		d.want(d.send(d.request("GET", capacity, "")), 403, "AccessDenied")
		d.want(d.do("PUT", "/acme-other?policy", strings.Replace(publicPolicy("acme-other"), `"*"`, `{"AWS":"stranger"}`, 1)), 204, "")
		read(stranger, "acme-other")

		d.store(capacity, "stored")
		d.want(d.do("GET", capacity, ""), 200, "stored")
	})
}
