package console

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestBucketPagesShowRedundancy(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newCluster(t, 3).console(t, "*=rw,admin")
		if err := f.client.CreateBucket(t.Context(), "media", client.BucketOptions{Erasure: "2+1", AcceptLowerRedundancy: true}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.session.Put(t.Context(), foci.Name{Bucket: "media", Key: "film"}, bytes.NewReader(make([]byte, 1<<20)), 1<<20, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		f.await(t, "/buckets", "Erasure code 2", ">1.50<", "or 1 node")
		f.await(t, "/buckets/settings?bucket=media", ">1.50<", "1.5 MiB on disk", "Missing shards", "or 1 node or 1 machine<").want(t, http.StatusOK)
	})
}
