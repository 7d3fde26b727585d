package membership

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/mesh"
	"github.com/foci-store/foci/internal/transport/network"
)

// withStaleDNS makes a process join through a seed, and makes its dials to DNS names hang. A node
// advertises a DNS name.
func withStaleDNS(seed string) func(*Config, *mesh.Config) {
	return func(c *Config, mc *mesh.Config) {
		if seed != "" {
			c.Seeds = []route.Remote{route.AddressOf(netip.MustParseAddrPort(seed)).Remote()}
		}
		c.Addresses[0].Host = "n" + c.Node.Short() + ".test"
		mc.Network = staleDNS{mc.Network}
	}
}

// staleDNS is a network on which a dial to a DNS name never ends.
type staleDNS struct{ network.Network }

func (n staleDNS) Dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	if strings.Contains(addr, ".test:") {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.Network.Dial(ctx, kind, addr)
}

func asTransportClient(c *Config, mc *mesh.Config) {
	c.Node, c.Role, c.Addresses = foci.NodeID{}, foci.RoleTransport, nil
	mc.Node, mc.Role, mc.Listen = c.Node, c.Role, nil
}

func awaitLink(t *testing.T, from *process, to byte) {
	t.Helper()
	testwait.True(t, time.Minute, "a direct link", func() bool { return from.At(foci.NodeID{to}) != "" })
}

// TestLocationsSpread checks that nodes and clients that can reach only one seed get direct links to all nodes.
func TestLocationsSpread(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first, seed := starting(t, 1, nil, withStaleDNS(""))
		watching, _ := starting(t, 0, nil, withStaleDNS(seed), asTransportClient)
		testwait.True(t, time.Minute, "a watch", func() bool { return first.Watchers() == 1 })
		second, _ := starting(t, 2, nil, withStaleDNS(seed))
		third, _ := starting(t, 3, nil, withStaleDNS(seed))
		awaitLink(t, second, 3)
		awaitLink(t, third, 2)
		late, _ := starting(t, 0, nil, withStaleDNS(seed), asTransportClient)
		for _, p := range []*process{first, watching, late} {
			awaitLink(t, p, 2)
			awaitLink(t, p, 3)
		}
	})
}

// TestNodeStatesItsListener covers a node whose connections do not come from the IP address of its listener.
func TestNodeStatesItsListener(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first, seed := starting(t, 1, nil, withStaleDNS(""))
		starting(t, 2, nil, withStaleDNS(seed), func(_ *Config, mc *mesh.Config) {
			mc.Listen[0].Addr = strings.Replace(mc.Listen[0].Addr, "127.0.0.1", "127.0.0.23", 1)
		})
		awaitLink(t, first, 2)
	})
}

func TestOnlyMembersSupplyLocations(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p, _ := starting(t, 1, nil, withStaleDNS(""))
		entry := wire.Route{Node: foci.NodeID{2}, Incarnation: 5, Counter: 1, Role: foci.RoleData, Addrs: []string{"n2.test:1025:2-7"}}
		p.Learn(foci.NodeID{9}, []wire.Route{entry})
		for _, c := range []struct {
			what        string
			from        foci.NodeID
			incarnation foci.Incarnation
			want        int
		}{
			{"a transport client", foci.NodeID{}, 5, 0},
			{"a member, for an unknown incarnation", foci.NodeID{7}, 6, 0},
			{"a member", foci.NodeID{8}, 5, 1},
		} {
			at := wire.Location{Node: entry.Node, Incarnation: c.incarnation, Table: 7, IP: netip.MustParseAddr("127.0.0.1")}
			if _, err := questions(t, p, c.from)(wire.MethodRoutes, &wire.Routes{Locations: []wire.Location{at}}); err != nil {
				t.Fatal(err)
			}
			if got := p.mesh.Locations(entry.Node); len(got) != c.want {
				t.Errorf("%s: locations %v", c.what, got)
			}
		}
	})
}
