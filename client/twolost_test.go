package client_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestTwoOfThreeDisksAreLost: what they alone had is gone, and so the others cannot say that
// something never existed. Once an administrator accepts that, the cluster serves what the
// third disk has.
func TestTwoOfThreeDisksAreLost(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		conn := c.dialWith(client.Config{})
		put(t, conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "key", []byte("content"))
		for i := range 2 {
			dir := c.Nodes[i].Status().Backends[0].Dir
			c.stop(i)
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
		}
		c.start(0)
		c.start(1)
		for _, accept := range []bool{false, true} {
			for i := range 2 {
				id := c.Layout.Backends[i].ID
				soon(t, "the new directory has its place", func() bool { // the keepers may be electing a leader
					_, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{Refill: id, AcceptLoss: accept})
					if err != nil {
						t.Log(err)
					}
					return err == nil
				})
			}
		}
		c.settled()
		s := conn.Session(client.SessionOptions{Timeout: patience})
		c.stop(2)
		if got, err := read(t.Context(), s, "key"); err != nil || !bytes.Equal(got, []byte("content")) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
