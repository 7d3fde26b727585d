package peer

import "github.com/foci-store/foci/internal/transport/network"

// Owner is a value that runs its operations on a peer: a [Peer] itself, or a type that embeds a [Ref].
// The method is unexported, so a public type can be an Owner without showing its peer to other modules.
type Owner interface{ ownPeer() *Peer }

// Of returns the peer on which o, such as a client, runs its operations.
func Of(o Owner) *Peer { return o.ownPeer() }

// Ref makes the struct that embeds it an [Owner]. It adds no exported field or method to that struct.
type Ref struct{ target *Peer }

// Ref returns a reference to p.
func (p *Peer) Ref() Ref { return Ref{p} }

func (r Ref) ownPeer() *Peer   { return r.target }
func (p *Peer) ownPeer() *Peer { return p }

// Network returns the network on which p runs. Services that share the peer use it for their other connections too.
func (p *Peer) Network() network.Network { return network.OrOS(p.cfg.Mesh.Network) }
