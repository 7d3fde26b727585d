package moves

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// TestNodeAway writes objects of 1 KiB while a node is down, and measures how long it takes
// after its start until it has them, and what is sent for that. A program that gets the same
// objects and puts them into another node, one request for each, is the measure.
func TestNodeAway(t *testing.T) {
	asked(t)
	const size = 1024
	objects := sized(100_000)
	c := start(t, 3, "")
	cl := dial(t, client.Config{Remotes: c.Remotes()})
	s := cl.Session(client.SessionOptions{})
	fill(t, s, "before", 100, size)
	c.Nodes[2].Kill()
	fill(t, s, "away", objects, size)

	began := time.Now()
	must(t, c.Nodes[2].Start(binary, time.Minute))
	same(t, cl, 3)
	whole := time.Since(began)
	sent := traffic(t, cl, "n3")

	copied := copyAll(t, s, objects, size)
	ratio, share := whole.Seconds()/copied.Seconds(), float64(sent)/float64(objects*size)
	t.Logf("%d objects: whole %v after its start; getting and putting them takes %v: %.2f times", objects, whole.Round(time.Millisecond), copied.Round(time.Millisecond), ratio)
	t.Logf("%d KiB were sent to and from the node: %.2f times the data", sent>>10, share)
	if ratio > 1.5 || share > 1.3 {
		t.Errorf("at most 1.5 times the time and 1.3 times the data are allowed")
	}
}

// copyAll gets the objects and puts them into a node that stands alone.
func copyAll(t *testing.T, from *client.Session, objects, size int) time.Duration {
	t.Helper()
	c := start(t, 1, "")
	to := dial(t, client.Config{Remotes: c.Remotes()}).Session(client.SessionOptions{})
	from = from.With(client.SessionOptions{Read: foci.One})
	began := time.Now()
	each(t, objects, func(i int) error {
		obj, err := from.Get(t.Context(), name("away", i), client.GetOptions{})
		if err != nil {
			return err
		}
		defer obj.Close()
		b, err := io.ReadAll(obj)
		if err == nil {
			_, err = to.Put(t.Context(), name("away", i), bytes.NewReader(b), int64(len(b)), client.PutOptions{})
		}
		return err
	})
	return time.Since(began)
}

// traffic is how many bytes a node has exchanged with the others since its start.
func traffic(t *testing.T, cl *client.Client, node string) (n int64) {
	t.Helper()
	all, err := peer.Mesh(t.Context(), cl)
	must(t, err)
	var id foci.NodeID
	for _, p := range all {
		if p.Name == node {
			id = p.ID
		}
	}
	for _, p := range all {
		if p.Self || p.Is == nil {
			continue
		}
		for _, l := range p.Is.Links {
			if p.ID != id && l.Peer.Node != id {
				continue
			}
			for _, ch := range l.Channels {
				n += ch.BytesIn + ch.BytesOut
			}
		}
	}
	return n
}
