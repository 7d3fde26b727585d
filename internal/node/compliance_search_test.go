package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestCachedSearchSeesNewerLocks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		ctx, name := t.Context(), foci.Name{Bucket: "vault", Key: "report"}
		cl, err := client.Dial(ctx, client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
		check(err)
		defer cl.Close()
		check(cl.CreateBucket(ctx, name.Bucket, client.BucketOptions{}))
		check(cl.SetBucket(ctx, name.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}))
		found, s := c.Nodes[0].SearchLocks(name.Bucket), cl.Session(client.SessionOptions{})
		_, err = s.Put(ctx, name, strings.NewReader("x"), 1, client.PutOptions{})
		check(err)
		var current client.VersionID
		check(s.SetLegalHold(ctx, name, current, true))
		if found() {
			t.Error("a legal hold counts as compliance retention")
		}
		check(s.SetRetention(ctx, name, current, client.Compliance, time.Now().Add(time.Hour)))
		if !found() {
			t.Error("the search misses a lock that was stored after it")
		}
	})
}
