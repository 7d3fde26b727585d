package client_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestClientIsWokenWhenANodeIsBack: a client that would try again only after an
// hour hears of it by the node that it watches.
func TestClientIsWokenWhenANodeIsBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		settled(t, c)
		cfg := peer.Config{
			Mesh:   mesh.Config{Network: bubble.Net(t), Role: foci.RoleTransport, Timing: mesh.Timing{BackoffMin: time.Hour, BackoffMax: time.Hour}},
			Layout: new(layout.Holder),
		}
		for _, a := range c.Addrs {
			r, err := route.ParseRemote(a)
			if err != nil {
				t.Fatal(err)
			}
			cfg.Seeds = append(cfg.Seeds, r)
		}
		p, err := peer.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := p.Ready(ctx); err != nil {
			t.Fatal(err)
		}
		watched := -1
		soon(t, "it watches", func() bool {
			for i, n := range c.Nodes {
				if n.Watchers() > 0 {
					watched = i
				}
			}
			return watched >= 0
		})
		other := (watched + 1) % 3
		id := c.Nodes[other].ID()
		c.stop(other)
		soon(t, "the loss is noticed", func() bool { return p.At(id) == "" })
		soon(t, "the immediate attempt to reconnect has failed", func() bool {
			return slices.ContainsFunc(p.Mesh().Links, func(l report.LinkStatus) bool { return l.Peer.Node == id && l.Failures > 0 })
		})
		c.start(other)
		began := time.Now()
		beforeWatchExpires(t, "it is back", func() bool { return p.At(id) != "" })
		t.Logf("back after %v", time.Since(began))
	})
}
