package peer

// This file lets the disks of a single server sleep. See docs/adr/0174-idle-jobs-write-nothing.md.

// IsAlone reports whether this process is the cluster's only node. Ask it only where the existence of another node is
// what matters. Tuning for slow disks depends on where the disks are; see [Loans.Limit].
func (p *Peer) IsAlone() bool {
	l := p.Layout()
	return l != nil && l.HasOneNode() && l.Nodes[0].ID == p.cfg.Mesh.Node
}

// MaySleep reports whether this process lets its idle disks spin down. Any other node prevents that: it needs the probes
// to avoid a hung disk before a request waits for the disk, and the renewals of locks to notice that a job has failed.
func (p *Peer) MaySleep() bool { return p.IsAlone() && p.Layout().IsAutomatic() }

// HasRivals reports whether another node may compete for a lock. A node that was removed from the layout counts as a rival
// while it is still connected.
func (p *Peer) HasRivals() bool { return !p.IsAlone() || p.mesh.HasDataPeer() }

// KeepJobState sets the response to [wire.AskJobState] for a job. The state must not change afterwards.
func (p *Peer) KeepJobState(id string, state any) { p.jobStates.Store(id, state) }

// ForgetJobState undoes [Peer.KeepJobState].
func (p *Peer) ForgetJobState(id string) { p.jobStates.Delete(id) }
