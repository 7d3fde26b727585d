package client

import (
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Host owns connections to a cluster, which [Hosted] can share. A *Client is a Host, and so is the mesh
// peer of a node. Other modules cannot implement the interface.
type Host interface{ peer.Owner }

// peerRef lets Client embed a peer.Ref under an unexported name.
type peerRef = peer.Ref

// Hosted returns a client that uses the connections, credential and limits of h, with default session
// options. Services inside a node, such as the S3 gateway, use it to reach the cluster. Most programs
// need [Dial] instead. The client works until h is closed, and closing the client has no effect.
func Hosted(h Host) *Client { return HostedWith(h, SessionOptions{}) }

// HostedWith is like [Hosted], but makes o the default for the client's sessions and for its own operations.
func HostedWith(h Host, o SessionOptions) *Client {
	p, c := peer.Of(h), newClient(&Config{})
	c.peer, c.peerRef, c.layout, c.borrowed = p, p.Ref(), p.Holder(), true
	s := c.Session(o)
	c.defaults, c.fixedTimeout = s.opts, s.fixedTimeout
	return c
}
