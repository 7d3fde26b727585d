package server

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// The cluster waits an hour for a lost machine, rebuilds its data, and then survives the loss of another machine.
func TestLostMachineIsRebuilt(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const delay = time.Hour
		c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(4, 1)})
		b := makeBucket(t, c.S3(0), "docs", minio.MakeBucketOptions{})
		want := map[string][]byte{"large": b.put("large", 6<<20)}
		for i := range 40 {
			key := fmt.Sprint("small-", i)
			want[key] = b.put(key, 1000)
		}
		lost := c.Nodes[1].ID()
		ownsData := func() bool {
			return slices.ContainsFunc(c.Nodes[0].Layout().BackendsOf(lost), func(b *layout.Backend) bool { return len(b.Points) > 0 })
		}
		must(t, c.Stop(1))

		bubble.Sleep(delay - time.Minute)
		if l := c.Nodes[0].Layout(); !ownsData() || len(l.Moves) > 0 {
			t.Fatal("the rebuild has begun before the machine was down for an hour")
		}
		bubble.Sleep(5 * time.Minute)
		if l := c.Nodes[0].Layout(); ownsData() || len(l.Moves) > 0 || slices.Contains(l.KeeperIDs(), lost) {
			t.Fatalf("the lost machine has not been replaced:\n%s", run(t, c, "", "healing"))
		}

		must(t, c.Stop(2)) // Without the rebuild, many objects would lack a quorum.
		for key, content := range want {
			b.wantContent(key, content)
		}
		b.wantContent("new", b.put("new", 1000))
	})
}
