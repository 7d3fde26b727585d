package console

import (
	"net/http"
	"testing"

	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestCreateCodedBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const path = "/buckets/new"
		admin := newManualCluster(t, 3).console(t, "*=rw,admin")
		if err := bucketlayout.SetDefaultErasure(t.Context(), admin.client, "2+1", nil, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}); err != nil {
			t.Fatal(err)
		}
		admin.get(t, path).want(t, http.StatusOK, `value="2&#43;1"`)
		form := bucketValues(nil, "bucket", "media", "erasure", "2+1")
		form["group"] = []string{"1", "2", "3"}
		for code, cause := range map[string]string{"two": "not an erasure code", "3+0": "one parity shard", "4+2": "needs 6 different groups"} {
			admin.confirm(t, path, bucketValues(form, "erasure", code)).want(t, http.StatusOK, `role="alert">`, cause)
		}
		admin.confirm(t, path, bucketValues(form, "erasure-min-size", "1KiB")).want(t, http.StatusOK, `role="alert">`, "from 16KiB to 256KiB")
		admin.confirm(t, path, bucketValues(form, "bucket", "photos", "erasure-min-size", "32 KiB")).want(t, http.StatusSeeOther)
		if e := admin.client.Bucket("photos").Erasure; e == nil || e.MinSize != 32<<10 {
			t.Errorf("the bucket has the code %+v, want a minimum size of 32 KiB", e)
		}
		admin.post(t, path, form).want(t, http.StatusOK, `id="confirm"`, "loses data if a second disk")
		admin.confirm(t, path, form).want(t, http.StatusSeeOther)
		// The page omits the redundancy if the nodes respond slowly.
		admin.await(t, "/buckets/settings?bucket=media", "on disk, 2&#43;1", "Missing shards").want(t, http.StatusOK)

		admin.post(t, path, bucketValues(form, "bucket", "plain", "erasure", "")).want(t, http.StatusSeeOther)
		if e := admin.client.Bucket("plain").Erasure; e != nil {
			t.Errorf("the empty field has given the bucket the code %+v", e)
		}
	})
}

func TestCreateBucketWithReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const path = "/buckets/new"
		admin := newClusterWith(t, testcluster.Config{Disks: [][]int64{{0, 0, 0}}}).console(t, "*=rw,admin")
		admin.get(t, path).want(t, http.StatusOK, `name="replicas"`, "Default (3)")
		admin.post(t, path, bucketValues(nil, "bucket", "plain")).want(t, http.StatusSeeOther)
		if admin.client.HasBucket("plain") {
			t.Error("a bucket with the form's defaults has an entry in the layout")
		}
		for replicas, cause := range map[string]string{"0": "from 1 to 15", "4": "need 4 disks"} {
			admin.confirm(t, path, bucketValues(nil, "bucket", "few", "replicas", replicas)).want(t, http.StatusOK, `role="alert">`, cause)
		}
		form := bucketValues(nil, "bucket", "few", "replicas", "2")
		admin.post(t, path, form).want(t, http.StatusOK, `id="confirm"`, "With 2 replicas")
		admin.confirm(t, path, form).want(t, http.StatusSeeOther)
		admin.get(t, "/buckets/settings?bucket=few").want(t, http.StatusOK, `Replicas</span><span class="value">2<`)
	})
}

func TestConvertBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const path = "/buckets/convert?bucket=media"
		c := newClusterWith(t, testcluster.Config{Disks: [][]int64{{0, 0, 0, 0}}})
		admin := c.console(t, "*=rw,admin")
		admin.confirm(t, "/buckets/new", bucketValues(nil, "bucket", "media", "erasure", "2+1")).want(t, http.StatusSeeOther)
		for code, cause := range map[string]string{"": "is empty", "two": "not an erasure code", "4+2": "need 6 disks"} {
			admin.confirm(t, path, bucketValues(nil, "erasure", code)).want(t, http.StatusOK, `role="alert">`, cause)
		}
		form := bucketValues(nil, "erasure", " 2+2 ")
		c.console(t, "*=rw").post(t, path, form).want(t, http.StatusForbidden)
		admin.post(t, path, form).want(t, http.StatusOK, `id="confirm"`, "erasure code 2&#43;2?", "keeping the data: 0 now") // The test's disks share a device.
		admin.confirm(t, path, form).want(t, http.StatusSeeOther)
		admin.get(t, "/buckets/settings?bucket=media").want(t, http.StatusOK, "2&#43;2") // The page fetches the new layout.
		if e := admin.client.Bucket("media").Erasure; e.Code != "2+2" {
			t.Errorf("the bucket has the code %+v", e)
		}
	})
}
