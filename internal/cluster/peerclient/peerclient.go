// Package peerclient converts between the public Go client and the mesh peer beneath it.
//
// Package client cannot name internal types in its API, so it offers these conversions
// only as deprecated functions of type any. This package is their only caller, and gives
// them their real types. It has no state, goroutines or locks.
package peerclient

import (
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// New returns a client that runs its operations on p, such as a node's own peer.
// Closing the client does not close p.
func New(p *peer.Peer) (*client.Client, error) {
	//lint:ignore SA1019 this is the one caller that the function is kept for
	return client.Of(p)
}

// Peer returns the peer on which c runs its operations.
func Peer(c *client.Client) *peer.Peer {
	//lint:ignore SA1019 this is the one caller that the method is kept for
	return c.Process().(*peer.Peer)
}
