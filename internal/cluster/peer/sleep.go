package peer

// This file lets the disks of a single server sleep. See docs/adr/0174-idle-jobs-write-nothing.md.

// IsAlone reports whether this process is the cluster's only node. Use it only for decisions that depend on whether
// another node exists. To tune for slow disks, use [Loans.Limit], which considers where the disks are.
func (p *Peer) IsAlone() bool {
	l := p.Layout()
	return l != nil && l.HasOneNode() && l.Nodes[0].ID == p.cfg.Mesh.Node
}

// MaySleep reports whether this process lets its idle disks spin down. The disks stay awake if the cluster has another
// node. The other node relies on disk probes to avoid sending requests to a hung disk, and on lock renewals to notice
// that a job has failed.
func (p *Peer) MaySleep() bool { return p.IsAlone() && p.Layout().IsAutomatic() }

// HasRivals reports whether another node may compete for a lock. A node that was removed from the layout counts as a rival
// while it is still connected.
func (p *Peer) HasRivals() bool { return !p.IsAlone() || p.mesh.HasDataPeer() }

// KeepJobState sets the response to [wire.AskJobState] for a job. The state must not change afterwards.
func (p *Peer) KeepJobState(id string, state any) { p.jobStates.Store(id, state) }

// ForgetJobState undoes [Peer.KeepJobState].
func (p *Peer) ForgetJobState(id string) { p.jobStates.Delete(id) }
