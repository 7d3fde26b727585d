package peer

import (
	"testing"

	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/transport/mesh"
)

func TestKindsOfForwarders(t *testing.T) {
	for addr, want := range map[string]txn.PeerKind{
		"10.0.0.17:1025": txn.ForwardingPeer, "[2001:db8::17]:1025": txn.ForwardingPeer, "[fe80::1%eth0]:1025": txn.ForwardingPeer,
		"127.0.0.2:1025": txn.LoopbackPeer, "[::1]:1025": txn.LoopbackPeer, "[::ffff:127.0.0.1]:1025": txn.LoopbackPeer,
	} {
		if got := kindOf(mesh.Identity{Addr: addr}); got != want {
			t.Errorf("the node at %s has kind %d, want %d", addr, got, want)
		}
	}
}
