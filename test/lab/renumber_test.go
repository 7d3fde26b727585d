package lab

import (
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// TestAddressesChange gives each node of a cluster another address while a writer runs,
// and then the old one to the next node. No operation fails, all processes know the new
// addresses, and none takes the node at an old address for the one that was there.
func TestAddressesChange(t *testing.T) {
	t.Parallel()
	l := New(t)
	k := l.Cluster("a", "b", "c")
	k.AwaitFullyConnected(10 * time.Second)
	cl := k.Dial()
	load := l.Load(cl, "puts", 20*time.Second)
	load.Progress(l, 100, 10*time.Second)
	l.lan.taken++
	free := l.lan.taken
	for _, h := range k.hosts {
		k.Node(h.name).Stop()
		load.Progress(l, 50, 10*time.Second)
		free = h.renumber(0, free)
		k.Configure(h, "")
		k.Restart(h)
		k.AwaitFullyConnected(10 * time.Second)
		l.Eventually(10*time.Second, "the client knows the new address", func() error { return knows(cl, h) })
		load.Progress(l, 100, 10*time.Second)
	}
	load.ReadBack()
	if n, err := load.Failed(); n > 0 {
		t.Errorf("%d puts failed, the first: %v", n, err)
	}
	t.Logf("%d puts, the slowest took %v", load.Acked(), load.Slowest().Round(time.Millisecond))
}

// knows reports whether a client has other addresses of a host's node than its present one.
func knows(cl *client.Client, h *Host) error {
	for _, r := range peer.Routes(cl) {
		if r.Name == h.name && len(r.Addrs) == 1 && r.Addrs[0].Addr == h.address() {
			return nil
		}
	}
	return fmt.Errorf("%s is at %s: %v", h.name, h.address(), peer.Routes(cl))
}

// renumber gives the host another number on its i-th network, and returns its old one.
func (h *Host) renumber(i, number int) (old int) {
	h.lab.t.Helper()
	p := &h.ports[i]
	old, p.number = p.number, number
	if _, err := h.Run("ip", "addr", "flush", "dev", p.inner); err != nil {
		h.lab.t.Fatal(err)
	}
	h.configure()
	h.lab.forgetNeighbours()
	return old
}

// forgetNeighbours has all hosts ask again which interface has an address, as they do when
// an interface announces itself.
func (l *Lab) forgetNeighbours() {
	l.t.Helper()
	for _, h := range l.hosts {
		if _, err := h.Run("ip", "neigh", "flush", "all"); err != nil {
			l.t.Fatal(err)
		}
	}
	if err := ip("neigh flush all"); err != nil {
		l.t.Fatal(err)
	}
}
