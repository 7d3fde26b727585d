package console

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestGroupChange(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		check := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		c := newClusterWith(t, testcluster.Config{Tables: testcluster.Nodes(2), Groups: 2, Change: func(_ int, cfg *node.Config) { cfg.FillRate = 1 }})
		f := c.console(t, "*=rw,admin")
		check(bucketlayout.ChangeGroups(t.Context(), f.client, "", []foci.Group{1}, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))
		f.await(t, "/", "unused group", "foci layout groups 1,2 --wait")

		// The copy of this object cannot finish at the configured rate.
		check(f.client.Session(client.SessionOptions{}).Put(t.Context(), foci.Name{Bucket: "docs", Key: "large"}, bytes.NewReader(make([]byte, 9<<20)), 9<<20, client.PutOptions{}))
		check(bucketlayout.ChangeGroups(t.Context(), f.client, "", []foci.Group{1, 2}, bucketlayout.GroupOptions{}))
		f.awaitWithout(t, "unused group", "/", "changing groups from 1 to 1,2")
		f.get(t, "/buckets/settings?bucket=docs").want(t, http.StatusOK, "changing to 1,2")
		f.await(t, "/nodes", "Changing the default groups from 1 to 1,2", "stage copy", "of this stage")

		check(nil, c.Stop(1))
		f.await(t, "/nodes/repair", "Stuck", "the node does not respond")
		f.await(t, "/", "stuck change", "foci layout groups --cancel")
	})
}
