package peer

import "context"

// This file lets the jobs of a single server leave its disks alone. See docs/adr/0174-idle-jobs-write-nothing.md.

// KeepJobState sets the response to [wire.AskJobState] for a job. The state must not change afterwards.
func (p *Peer) KeepJobState(id string, state any) { p.jobStates.Store(id, state) }

// ForgetJobState undoes [Peer.KeepJobState].
func (p *Peer) ForgetJobState(id string) { p.jobStates.Delete(id) }

// HasRivals reports whether another node may compete for a lock. A node that was removed from the layout counts as a rival
// while it is still connected.
func (p *Peer) HasRivals() bool { return !p.IsAlone() || p.mesh.HasDataPeer() }

type amongNodesKey struct{}

// AmongNodes returns a context for the start of a lock session whose locks only the cluster's nodes compete for.
func AmongNodes(ctx context.Context) context.Context {
	return context.WithValue(ctx, amongNodesKey{}, true)
}

// IsAmongNodes reports whether the context comes from [AmongNodes].
func IsAmongNodes(ctx context.Context) bool { return ctx.Value(amongNodesKey{}) != nil }
