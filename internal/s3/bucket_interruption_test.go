package s3

import (
	"context"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// watchedContext calls a function whenever an operation consults the context. A test can
// therefore act between two steps of the operation.
type watchedContext struct {
	context.Context
	consulted func()
}

func (c watchedContext) Value(key any) any {
	c.consulted()
	return c.Context.Value(key)
}

// when returns a context that calls action once, at the first step at which reached is true.
func when(ctx context.Context, reached func() bool, action func()) context.Context {
	var once wait.Once
	return watchedContext{ctx, func() {
		if reached() {
			once.Do(action)
		}
	}}
}

// hasRecord reports whether a bucket's marker or setting is stored.
func (d *door) hasRecord(prefix, bucket string) bool {
	_, err := d.s.s.Stat(context.WithoutCancel(d.t.Context()), reserved.Name(prefix, bucket))
	return foci.KindOf(err) != foci.NotFound
}

// configuredBucket creates a bucket as release 0.3.0 did with foci bucket create and S3
// settings: the layout lists the bucket, and it has no marker.
func configuredBucket(t *testing.T, bucket string) (*door, *client.Client) {
	t.Helper()
	d := newDoor(t).writer()
	c := d.s.s.Client()
	d.check(c.CreateBucket(t.Context(), bucket, client.BucketOptions{}))
	d.configure(bucket)
	d.orphan(bucket)
	return d, c
}

func TestAbandonedCreationDoesNotPublishAFirstWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t), t.Context()
		d.want(d.do("PUT", "/claimed", "", "X-Amz-Acl: public-read"), 200, "")
		// Content makes the marker pending again, as if the creation had ended before its last step.
		for _, n := range []foci.Name{reserved.Name(reserved.Marker, "claimed"), {Bucket: "claimed", Key: "private"}} {
			_, err := d.s.s.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{})
			d.check(err)
		}
		d.want(d.send(d.request("GET", "/claimed", "")), 403, "AccessDenied")
		d.want(d.do("PUT", "/claimed?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"), 204, "")
		if d.hasRecord(reserved.ACL, "claimed") {
			t.Error("the first setting has adopted the ACL of the abandoned creation")
		}
	})
}

func TestInterruptedBucketRemovalCanBeRepeated(t *testing.T) {
	t.Parallel()
	for _, last := range []string{reserved.ACL, reserved.Policy, reserved.Tags} {
		bucket := "interrupted-" + strings.TrimSuffix(last, "/")
		t.Run(bucket, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				d, c := configuredBucket(t, bucket)
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				err := c.RemoveBucket(when(ctx, func() bool { return !d.hasRecord(last, bucket) }, interrupt), bucket, client.BucketOptions{})
				if err == nil || ctx.Err() == nil {
					t.Fatalf("the removal was not interrupted: %v", err)
				}
				// The keepers may refuse the layout change, so nothing may be destroyed before it.
				if c.HasBucket(bucket) {
					t.Error("settings were removed while the layout listed the bucket")
				}
				if last == reserved.ACL {
					other := d.another().writer()
					other.want(other.do("GET", "/"+bucket+"?policy", ""), 200, "Allow")
				}
				// After the last setting, the interrupted request for the marker may still succeed.
				if a := d.do("DELETE", "/"+bucket, ""); a.status != 204 && (last != reserved.Tags || a.status != 404) {
					t.Errorf("repeating the removal: %d %s", a.status, a.body)
				}
				d.putNative(bucket, "secret")
				d.another().wantPristine(bucket)
			})
		})
	}
}

// A removal that another client overtakes must not abort the uploads of the next bucket.
func TestOvertakenRemovalSparesTheNextBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const bucket = "overtaken"
		d, c := configuredBucket(t, bucket)
		ctx := when(t.Context(), func() bool { return !c.HasBucket(bucket) }, func() {
			d.do("DELETE", "/"+bucket, "")
			d.do("PUT", "/"+bucket, "")
			d.do("POST", "/"+bucket+"/next?uploads", "")
		})
		if err := c.RemoveBucket(ctx, bucket, client.BucketOptions{}); foci.KindOf(err) != foci.NotFound {
			t.Errorf("%v, want %v", err, foci.NotFound)
		}
		d.want(d.do("GET", "/"+bucket+"?uploads", ""), 200, "<Key>next</Key>")
	})
}
