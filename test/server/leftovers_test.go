package server

import (
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// Deleted data leaves tombstones, emptied chunks and reference records, some of which must stay for over a week. The
// server runs only briefly each day, as a laptop or a backup machine does. The time in which the server is off costs no
// CPU time.
func TestDeletedDataLeavesNoRecords(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const uptime, maxDays = 12 * time.Minute, 14
		c := testserver.Start(t, testserver.Config{})
		objects := func() uint64 { return c.Nodes[0].Status().Backends[0].Objects }
		b := makeBucket(t, c.S3(0), "scratch", minio.MakeBucketOptions{})
		kept := b.put("kept", 100)
		before := objects()
		for key, size := range map[string]int{"small": 100, "large": 9 << 20} {
			b.put(key, size)
			must(t, b.remove(key, ""))
		}
		for days := 0; objects() > before; days++ {
			if days == maxDays {
				t.Fatalf("after %d days, the disk has records of %d objects, want %d", days, objects(), before)
			}
			must(t, c.Stop(0))
			time.Sleep(day - uptime)
			must(t, c.Start(0))
			bubble.Sleep(uptime)
			t.Logf("day %d: the disk has records of %d deleted objects and chunks", days+1, objects()-before)
		}
		b.Client = c.S3(0)
		b.wantContent("kept", kept)
		if b.has("small") || b.has("large") {
			t.Error("a deleted object has returned")
		}
	})
}
