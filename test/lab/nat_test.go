package lab

import (
	"strings"
	"testing"
	"time"
)

// TestBehindNAT runs the recipe for a node behind a gateway: clients and other nodes dial the
// gateway's address, and never send anything to the node's own.
func TestBehindNAT(t *testing.T) {
	t.Parallel()
	l := New(t)
	recipe := l.Recipe("NAT and containers", 3)
	k := l.ClusterOf(recipe[0], "", map[string]string{"srv3": recipe[1]})
	if err := feed(k.gateway.command("nft", "-f", "-"), recipe[2]); err != nil {
		t.Fatal(err)
	}
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	guest := l.Host("guest", k.Net(2))
	const hidden = "192.168.7.0/24"
	others := []*Host{k.Host("srv1"), k.Host("srv2"), guest}
	for _, h := range others {
		h.watch(hidden)
	}
	// All three replicas acknowledge, so srv3 does too.
	before := k.Traffic(k.gateway)
	const puts = 100
	k.Bench(guest, k.Host("srv1"), 2, "put", "--size", "64KiB", "--count", "100", "--concurrency", "4", "--ack", "all")
	if n := k.Traffic(k.gateway).Since(before)[2]; n < puts*64<<10 {
		t.Errorf("%d bytes passed the gateway, want those of %d puts", n, puts)
	}
	if _, err := k.CLI(guest, "stat", "none/such", "--remote", k.At(k.gateway, 2)); err == nil || !strings.Contains(err.Error(), "no such object") {
		t.Errorf("a client that knows the gateway's address alone: %v", err)
	}
	for _, h := range others {
		if n := h.watched(); n > 0 {
			t.Errorf("%s has sent %d packets to the hidden network", h.name, n)
		}
	}
}
