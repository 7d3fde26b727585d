package s3

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func (d *door) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// putNative writes an object with the Go client, which creates its bucket implicitly.
func (d *door) putNative(bucket, key string) {
	d.t.Helper()
	_, err := d.s.s.Put(d.t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader("x"), 1, client.PutOptions{})
	d.check(err)
}

// configure gives a bucket every setting and an open upload.
func (d *door) configure(bucket string) {
	d.t.Helper()
	target := "/" + bucket
	d.want(d.do("DELETE", target+"?ownershipControls", ""), 204, "")
	d.want(d.do("PUT", target+"?acl", "", "X-Amz-Acl: public-read"), 200, "")
	d.putPolicy(bucket, allowPublicRead)
	d.want(d.do("PUT", target+"?tagging", oneTag), 204, "")
	d.want(d.do("PUT", target+"?cors", "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"), 200, "")
	d.want(d.do("PUT", target+"?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"), 200, "")
	d.blockPublic(bucket, "BlockPublicAcls")
	d.begun(target + "/unfinished")
	// This record comes after the upload, because a write would migrate the bucket into the layout.
	d.plant("versioning/"+bucket, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	d.want(d.unsigned(target+"/missing"), 404, "NoSuchKey") // fills the gateway's cache
}

// wantPristine fails if a bucket has anything that configure stores.
func (d *door) wantPristine(bucket string) {
	d.t.Helper()
	target := "/" + bucket
	d.expect(403, "AccessDenied", map[string]answer{"anonymous get": d.unsigned(target + "/secret")})
	for _, setting := range []string{"policy", "cors", "tagging", "lifecycle", "publicAccessBlock"} {
		d.expect(404, "NoSuch", map[string]answer{setting: d.do("GET", target+"?"+setting, "")})
	}
	d.expect(200, "BucketOwnerEnforced", map[string]answer{"ownership": d.do("GET", target+"?ownershipControls", "")})
	d.want(d.do("DELETE", target+"?ownershipControls", ""), 204, "") // so that an ACL would show
	for setting, text := range map[string]string{"acl": "AllUsers", "versioning": "Enabled", "uploads": "unfinished"} {
		if a := d.want(d.do("GET", target+"?"+setting, ""), 200, ""); strings.Contains(a.body, text) {
			d.t.Errorf("%s is inherited: %s", setting, a.body)
		}
	}
}

func TestRemovedBucketLeavesNothing(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for bucket, native := range map[string]struct{ create, remove bool }{
			"rm-go-go": {true, true}, "rm-go-s3": {true, false}, "rm-s3-go": {false, true}, "rm-s3-s3": {false, false},
		} {
			d := newDoor(t)
			c := d.s.s.Client()
			if native.create {
				d.check(c.CreateBucket(t.Context(), bucket, client.BucketOptions{}))
			} else {
				d.bucket(bucket)
			}
			d.configure(bucket)
			d.versioning(bucket, "Enabled")
			d.check(c.RemoveBucket(t.Context(), bucket, client.BucketOptions{DryRun: true}))
			d.want(d.do("GET", "/"+bucket+"?policy", ""), 200, "Allow")
			if native.remove {
				d.check(c.RemoveBucket(t.Context(), bucket, client.BucketOptions{}))
			} else {
				other := d.another() // d must notice despite its cache
				other.want(other.do("DELETE", "/"+bucket, ""), 204, "")
			}
			d.want(d.do("HEAD", "/"+bucket, ""), 404, "")
			d.putNative(bucket, "secret")
			d.wantPristine(bucket)
		}
	})
}

func TestBucketWithVersionsIsNotEmpty(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		c := d.s.s.Client()
		d.check(c.CreateBucket(t.Context(), "rm-versions", client.BucketOptions{}))
		d.versioning("rm-versions", "Enabled")
		id := d.want(d.do("PUT", "/rm-versions/a", "old"), 200, "").header.Get("X-Amz-Version-Id")
		d.want(d.do("DELETE", "/rm-versions/a", ""), 204, "")
		for _, dryRun := range []bool{true, false} {
			err := c.RemoveBucket(t.Context(), "rm-versions", client.BucketOptions{DryRun: dryRun})
			if foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), "versions or delete markers") {
				t.Errorf("dry run %v: %v, want a refusal that names the versions", dryRun, err)
			}
		}
		d.want(d.do("GET", "/rm-versions/a?versionId="+id, ""), 200, "old")
		d.want(d.do("GET", "/rm-versions?versioning", ""), 200, "Enabled")
	})
}

// orphan removes only the record of a bucket, which leaves what foci bucket rm of release
// 0.3.0 left. A gateway repairs the orphans of its cluster when it has run for ten seconds.
func (d *door) orphan(bucket string) {
	d.t.Helper()
	_, err := d.s.s.Remove(d.t.Context(), foci.Name{Bucket: "foci.s3", Key: "bucket/" + bucket})
	d.check(err)
	d.s.catalog.ForgetBucket(bucket)
}

// A bucket that an object creates inherits no setting that release 0.3.0 left behind, and a bucket
// that exists keeps its settings.
func TestOrphanedSettingsAreRemoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.putNative("tidy-live", "a")
		for _, bucket := range []string{"tidy-live", "tidy-gone"} {
			d.plant("policy/"+bucket, policyOf(bucket, allowPublicRead))
		}
		d.check(d.s.catalog.TidySettings(t.Context()))
		d.putNative("tidy-gone", "secret")
		d.wantPristine("tidy-gone")
		d.want(d.do("DELETE", "/tidy-live/a", ""), 204, "")
		other := d.another()
		other.want(other.do("GET", "/tidy-live?policy", ""), 200, "Allow")
	})
}

func TestNewBucketInheritsNoLeftovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		c := d.s.s.Client()
		for bucket, create := range map[string]func(string){
			"left-s3": d.bucket,
			"left-go": func(name string) { d.check(c.CreateBucket(t.Context(), name, client.BucketOptions{})) },
			"left-rm": func(name string) { d.check(c.RemoveBucket(t.Context(), name, client.BucketOptions{})) },
		} {
			d.bucket(bucket)
			d.configure(bucket)
			d.orphan(bucket)
			create(bucket)
			d.putNative(bucket, "secret")
			d.wantPristine(bucket)
		}
	})
}

func TestNewBucketInheritsNoVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("left-versions")
		id := d.want(d.do("PUT", "/left-versions/a", "old"), 200, "").header.Get("X-Amz-Version-Id")
		d.want(d.do("DELETE", "/left-versions/a", ""), 204, "")
		d.orphan("left-versions")
		d.expect(200, "", map[string]answer{"create": d.do("PUT", "/left-versions", "")})
		if err := d.s.s.Client().CreateBucket(t.Context(), "left-versions", client.BucketOptions{}); foci.KindOf(err) != foci.Invalid {
			t.Errorf("CreateBucket: %v, want %v", err, foci.Invalid)
		}
		d.want(d.do("GET", "/left-versions/a?versionId="+id, ""), 200, "old")
	})
}

func TestCreateBucketKeepsTheSettingsOfALiveBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		c := d.s.s.Client()
		d.bucket("live-s3")
		d.putPolicy("live-s3", allowPublicRead)
		d.check(c.CreateBucket(t.Context(), "live-s3", client.BucketOptions{}))
		d.want(d.do("GET", "/live-s3?policy", ""), 200, "Allow")

		d.check(c.CreateBucket(t.Context(), "live-go", client.BucketOptions{}))
		d.plant("policy/live-go", policyOf("live-go", allowPublicRead))
		if err := c.CreateBucket(t.Context(), "live-go", client.BucketOptions{}); foci.KindOf(err) != foci.Invalid {
			t.Errorf("created twice: %v, want %v", err, foci.Invalid)
		}
		d.want(d.do("PUT", "/live-go", ""), 200, "")
		d.want(d.do("GET", "/live-go?policy", ""), 200, "Allow")
	})
}

// A bucket that its first object created must not vanish with its last object while it has
// settings, which would be invisible until the next object inherited them.
func TestBucketWithSettingsOutlivesItsObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.putNative("implicit-policy", "a")
		d.putPolicy("implicit-policy", allowPublicRead)
		d.want(d.do("DELETE", "/implicit-policy/a", ""), 204, "")
		other := d.another()
		other.want(other.do("GET", "/implicit-policy?policy", ""), 200, "Allow")
		other.want(other.do("GET", "/", ""), 200, "implicit-policy")
	})
}

func TestReusedNameOfLockedBucketHasNoDeleteMarkers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.lockedBucket("once-locked")
		for _, key := range []string{"/once-locked/written", "/once-locked/missing"} {
			d.want(d.do("DELETE", key+"?versionId="+versionOf(d.want(d.do("PUT", key, "one"), 200, "")), ""), 204, "")
		}
		d.want(d.do("DELETE", "/once-locked", ""), 204, "")
		d.bucket("once-locked")
		d.want(d.do("PUT", "/once-locked/written", "two"), 200, "")
		d.want(d.do("DELETE", "/once-locked/written", ""), 204, "")
		d.want(d.do("DELETE", "/once-locked/missing", ""), 204, "")
		if left := d.versions("once-locked", 10); len(left) > 0 {
			t.Errorf("the unversioned bucket lists %q", left)
		}
		d.want(d.do("DELETE", "/once-locked", ""), 204, "")
	})
}
