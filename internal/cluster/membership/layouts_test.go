package membership

import (
	"bytes"
	"crypto/rand"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestLayoutDownload checks that a node sends the compact encoding that its snapshot keeps, and that a
// peer gets the layout even if the transfer takes longer than the first timeout.
func TestLayoutDownload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server, addr := starting(t, 1, nil)
		a, err := route.ParseAddress(addr + ":2-0")
		if err != nil {
			t.Fatal(err)
		}
		l, err := layout.Init(&layout.Plan{Cluster: "c", Nodes: []layout.PlanNode{{Name: "a", Addrs: []route.Address{a}, Backends: []layout.PlanBackend{{Group: 1}}}}}, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		s, err := layout.NewSnapshot(l)
		if err != nil {
			t.Fatal(err)
		}
		server.cfg.Layout.Adopt(s)
		want, err := s.Compact()
		if again, _ := s.Compact(); err != nil || &again[0] != &want[0] || bytes.Contains(want, []byte(" ")) {
			t.Fatalf("the compact layout is indented or is encoded for each call: %s, %v", want, err)
		}

		p, _ := starting(t, 2, nil)
		link, err := p.mesh.AddPeer(mesh.Peer{Node: foci.NodeID{1}, Addrs: []route.Address{a}, Eager: true})
		if err != nil {
			t.Fatal(err)
		}
		testwait.True(t, time.Minute, "the peer has fetched the layout", func() bool { return p.epoch() == s.Epoch })
		requester := &layouts{env: p.env, fetchTimeout: time.Nanosecond}
		var got []byte
		for range 36 { // this many doublings reach maxFetchTimeout
			if got, err = requester.download(link); err == nil {
				break
			}
		}
		if err != nil || !bytes.Equal(got, want) || requester.fetchTimeout < minFetchTimeout {
			t.Errorf("got %s, %v and a next timeout of %v, want %s", got, err, requester.fetchTimeout, want)
		}
	})
}
