package lab

import (
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// TestInterfaceGoes removes the interface by which clients reach a node, and adds it again,
// under load. The node closes its listener there and tells the others, and opens it again;
// it also starts without the interface. No operation fails.
func TestInterfaceGoes(t *testing.T) {
	t.Parallel()
	l := New(t)
	fast := l.Network()
	hosts := []*Host{l.Host("a", l.lan, fast), l.Host("b", l.lan, fast), l.Host("c", l.lan, fast)}
	k := l.ClusterIn([]int{0, 2}, "", hosts...)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	cl := k.DialBy(foci.TablesInOrder(2, 0))
	load := l.Load(cl, "puts", 20*time.Second)
	load.Progress(l, 100, 10*time.Second)
	a := hosts[0]
	listed := func(n int) func() error { return func() error { return addresses(cl, a, n) } }

	a.unplug(1)
	gone := l.Eventually(10*time.Second, "one address is withdrawn", listed(1))
	l.Pass(4 * time.Second) // longer than pings are awaited
	load.Progress(l, 200, 10*time.Second)
	a.plug(1)
	back := l.Eventually(10*time.Second, "both addresses are told", listed(2))
	l.Eventually(30*time.Second, "the client uses table 2", func() error { return takes(cl, 2) })
	load.Progress(l, 200, 10*time.Second)

	k.Node("a").Stop()
	a.unplug(1)
	k.Restart(a)
	k.AwaitFullyConnected(10 * time.Second)
	l.Eventually(10*time.Second, "the node has started with one address", listed(1))
	a.plug(1)
	l.Eventually(10*time.Second, "both addresses are told again", listed(2))
	l.Eventually(30*time.Second, "the client uses table 2 again", func() error { return takes(cl, 2) })
	load.ReadBack()
	if n, err := load.Failed(); n > 0 {
		t.Errorf("%d puts failed, the first: %v", n, err)
	}
	t.Logf("%d puts, the slowest took %v; withdrawn after %v, told again after %v",
		load.Acked(), load.Slowest().Round(time.Millisecond), gone.Round(time.Millisecond), back.Round(time.Millisecond))
}

// addresses reports whether a client knows another number of addresses of a host's node.
func addresses(cl *client.Client, h *Host, want int) error {
	for _, r := range peer.Routes(cl) {
		if r.Name == h.name && len(r.Addrs) == want {
			return nil
		}
	}
	return fmt.Errorf("%s has other addresses than %d: %v", h.name, want, peer.Routes(cl))
}

// unplug removes the host's interface on its i-th network.
func (h *Host) unplug(i int) {
	h.lab.t.Helper()
	if err := ip("link del " + h.ports[i].outer); err != nil {
		h.lab.t.Fatal(err)
	}
}

// plug adds the interface again, with the same addresses.
func (h *Host) plug(i int) {
	h.lab.t.Helper()
	p := h.ports[i]
	if err := ip(fmt.Sprintf("link add %s type veth peer name %s netns %s", p.outer, p.inner, h.ns), fmt.Sprintf("link set %s master %s up", p.outer, p.net.bridge())); err != nil {
		h.lab.t.Fatal(err)
	}
	if _, err := h.Run("sh", "-c", fmt.Sprintf("ip addr add %v/24 dev %s && ip addr add %v/64 dev %s nodad && ip link set %s up", p.net.addr(p.number), p.inner, p.net.addr6(p.number), p.inner, p.inner)); err != nil {
		h.lab.t.Fatal(err)
	}
	h.lab.forgetNeighbours() // it has another hardware address
}
