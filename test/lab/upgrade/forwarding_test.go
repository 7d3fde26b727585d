package upgrade

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// forwardedPut stores an object in the mode always, waits for all groups, and reads the object with the
// release's client. It returns the number of copies that were forwarded, and fails if one fell back.
func (c *cluster) forwardedPut(old release) (copies uint64) {
	c.t.Helper()
	cl, err := client.Dial(c.t.Context(), client.Config{Remotes: c.Remotes(), Credential: c.credential, Forward: foci.ForwardAlways, Stall: patience})
	must(c.t, err)
	defer cl.Close()
	s, own, content := cl.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), peer.Of(cl), random(100<<10)
	n := foci.Name{Bucket: "other", Key: "forwarded"}
	_, err = s.Remove(c.t.Context(), n) // All nodes are now reachable and accept writes.
	must(c.t, err)
	testwait.True(c.t, patience, "the nodes are linked", func() bool {
		all, err := cl.Mesh(c.t.Context())
		must(c.t, err)
		for _, p := range all {
			if p.Is == nil || linksUp(p.Is) < len(c.Nodes)-1 || p.Self && linksUp(p.Is) < len(c.Nodes) {
				return false
			}
		}
		return true
	})
	_, err = s.Put(c.t.Context(), n, bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	must(c.t, err)
	if got := c.run(old.binary, nil, "get", "other/forwarded"); !bytes.Equal(got, content) {
		c.t.Errorf("the release reads %s, want %s", digest(got), digest(content))
	}
	counters := own.Txns().Counters
	if counters.ForwardFallbacks > 0 {
		c.t.Errorf("%d of %d forwarded copies fell back", counters.ForwardFallbacks, counters.Forwarded)
	}
	return counters.Forwarded
}

func linksUp(mesh *client.MeshStatus) (n int) {
	for _, l := range mesh.Links {
		if l.Up && l.Peer.Role == foci.RoleData {
			n++
		}
	}
	return n
}
