package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestMemoryOfPending measures the client's memory for a put that waits for a node: its future, its record, its quorum
// state and its replica requests. The nodes run in this process, and the size of their queues and caches depends on
// timing. The test therefore stops all nodes before it measures the heap.
func TestMemoryOfPending(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("-short: it measures memory")
		}
		const puts, batch, limit = 20_000, 250, 7<<10 + 512
		before := heap()
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{Ack: foci.All, Timeout: patience})
		put(t, s, "first", []byte("x"))
		c.stop(1)
		futures := make([]*client.Future[client.Result], puts)
		for i := range futures {
			futures[i] = s.PutAsync(t.Context(), name(fmt.Sprint(i)), strings.NewReader("x"), 1, client.PutOptions{}, nil)
			// The client's send queues never shrink. Small batches limit their growth.
			if (i+1)%batch == 0 {
				awaitParked(t, s, i+1)
			}
		}
		c.stop(0)
		c.stop(2)
		// The runtime keeps a stopped timer until the timer is due, so a stopped node can stay reachable for a few seconds.
		bubble.Sleep(30 * time.Second)
		each := (int64(heap()) - int64(before)) / puts
		t.Logf("a pending put takes %d bytes", each)
		if each > limit {
			t.Errorf("want at most %d bytes", limit)
		}
		awaitParked(t, s, puts) // Check that all puts are still pending, because failed puts would lower the measurement.
		for _, f := range futures {
			f.Cancel()
		}
	})
}
