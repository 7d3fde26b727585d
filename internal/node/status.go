package node

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/base/usage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/coder"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Status describes this node and its backends.
func (n *Node) Status() report.NodeReport { return n.peer.Load().Status() }

// describe adds the node's resource usage, quorum state and backends to s.
func (ad *adminService) describe(s *report.NodeReport) {
	s.Machine, s.Zone = ad.cfg.Place.Machine, ad.cfg.Place.Zone
	s.Processor, s.Resident = usage.Processor(), usage.Resident()
	s.OpenFiles, s.MaxFiles = usage.Files()
	clocks, _ := ad.guard.clockOffsets()
	s.ClockOff = version.Off(clocks)
	if a := ad.guard.skew.Load(); a != nil {
		s.NotVoting, s.ClockOff = a.Err().Error(), a.Off
	}
	if err := ad.layouts.migrationError(); err != nil {
		s.NotVoting = err.Error()
	}
	if err := ad.guard.divergence(); err != nil {
		s.NotVoting, s.DiskEpoch = err.Error(), ad.guard.missingEpoch()
	}
	s.Unlinked = ad.unlinkedNodes()
	s.SealingKeys = ad.cfg.Auth.Keys().PublicSealingKeys(time.Now())
	if err := ad.nodeDir.Refusal(); err != nil {
		s.DirHung = err.Error()
	}
	ad.keyFile.report().AddTo(s)
	s.Moves, s.GroupWork = ad.moves(), ad.filler.RegroupStatus()
	s.OldestSync = ad.repairer.OldestSync()
	if why := ad.restartError.Load(); why != nil {
		s.RestartError = *why
	}
	if add := ad.listeners.Load(); add != nil {
		(*add)(s)
	}
	s.Freed, s.Destroyed = ad.collector.Freed(), ad.collector.Destroyed()
	ad.describeBackends(s)
	ad.outlook.addTo(s)
}

// describeBackends adds the node's backends to s.
func (ad *adminService) describeBackends(s *report.NodeReport) {
	refusals := ad.backends.refusals() // A joining backend is added to the served backends before it leaves this map.
	ad.backends.eachServed(func(lb *layout.Backend, b *store.Backend) {
		o, hung := ad.backends.find(lb.ID), ad.backends.diskOf(b).Refusal()
		if refusals[lb.ID].why != nil || o.Backend == nil { // A backend that was just closed must not look ready and empty.
			return
		}
		stats := o.stats()
		if err := cmp.Or(hung, ad.backends.detector.Refusal(lb.ID)); err != nil && stats.NotReady == "" {
			stats.NotReady, stats.Refusal = err.Error(), health.Describe(err)
		}
		if stats.Syncs.Buckets == nil { // The backend has not returned any statistics.
			stats.Syncs = latency.Empty()
		}
		stats.ID, stats.Group, stats.Dir, stats.Hung = lb.ID, lb.Group, o.dir, hung != nil
		stats.Hardware = o.volume.HardwareReport
		stats.ServiceTime, stats.BestServiceTime = o.disk.ServiceTime()
		ad.backends.describeDisk(&stats, &refusedBackend{})
		if o.hasDamagedLog() {
			stats.Disk = report.DiskDamaged
		}
		stats.Unconfirmed = ad.repairer.Unconfirmed(lb.ID)
		stats.Irreparable = min(stats.Damaged, ad.repairer.Irreparable(lb.ID))
		backlogs := slices.Collect(maps.Values(ad.coder.Backlog(lb.ID)))
		stats.MissingShards = coder.MissingShards(stats.MissingShards, backlogs...)
		for _, left := range backlogs {
			stats.LostRecords, stats.WaitingBytes = stats.LostRecords+left.Lost, stats.WaitingBytes+left.Bytes
		}
		s.Backends = append(s.Backends, stats)
	})
	l := ad.layout.Load()
	for id, r := range refusals {
		b := report.BackendReport{ID: id, Dir: r.dir, NotReady: r.why.Error(), Refusal: health.Describe(r.why), Syncs: latency.Empty()}
		switch lb := l.Backend(id); {
		case lb != nil:
			b.Group = lb.Group
		case l != nil && l.IsVacant(id):
			b.Group = l.VacancyOf(id).Group
		default:
			continue
		}
		ad.backends.describeDisk(&b, &r)
		if r.opening != nil {
			r.opening.describe(&b)
		}
		s.Backends = append(s.Backends, b)
	}
}

// describeLayout queries the keepers, and returns their status together with the layout.
func (ad *adminService) describeLayout() (*status.Layout, error) {
	l, k := ad.layout.Load(), ad.layouts.keeper.Load()
	if l == nil || k == nil {
		return nil, foci.Errorf(foci.NotReady, "this node has no layout yet")
	}
	text, err := l.Compact()
	if err != nil {
		return nil, err
	}
	now := k.Status(ad.running)
	return &status.Layout{Layout: text, Leader: now.Leader, Keepers: now.Keepers, IsStuck: ad.stuckError() != nil}, nil
}

// Keepers queries the keepers.
func (n *Node) Keepers(ctx context.Context) []status.Keeper {
	return n.layouts.keeper.Load().Status(ctx).Keepers
}

// moves describes the moves to this node's backends, including backends that the node does not serve.
func (ad *adminService) moves() []report.MoveReport {
	l, all := ad.layout.Load(), ad.filler.Status()
	if l == nil {
		return all
	}
	for i := range l.Moves {
		m := &l.Moves[i]
		if l.Backend(m.To).Node != ad.self || ad.backends.find(m.To).Backend != nil {
			continue
		}
		why := "the backend's node has not opened the backend yet"
		if r := ad.backends.refusal(m.To); r.why != nil {
			why = r.why.Error()
		}
		all = append(all, report.MoveReport{Backend: m.To, Group: m.Group, Merging: m.Switched != 0, Lost: !m.Birth.IsZero(), Why: why})
	}
	return all
}

// Mesh describes this node's links and channels.
func (n *Node) Mesh() report.MeshStatus { return n.peer.Load().Mesh() }

// PingTimes returns the round-trip times of this node's pings, by path.
func (n *Node) PingTimes() mesh.PingTimes { return n.peer.Load().PingTimes() }

// Txns describes the pending transactions that this node has started.
func (n *Node) Txns() report.TxnStatus { return n.peer.Load().Txns() }

// ProbePaths tests the addresses of the other nodes.
func (n *Node) ProbePaths() report.PathsStatus { return n.peer.Load().ProbePaths() }

// Comparisons describes how this node's replicas compare with those of other groups.
func (n *Node) Comparisons() []report.ComparisonReport { return n.repairer.Status() }

// SetRestartError makes the node report why it would not start again. An empty reason ends the report.
func (n *Node) SetRestartError(why string) { n.admin.restartError.Store(&why) }

// NameOf returns a node's name in the layout, or its id if it has no name.
func (n *Node) NameOf(id foci.NodeID) string { return n.nameOf(id) }

// Peer returns the node's mesh endpoint, so that other components in this process, such as the S3
// gateway, can use it as a client.
func (n *Node) Peer() *peer.Peer { return n.peer.Load() }

// Denied fails with Denied for a principal that is revoked or in the node's deny file.
func (n *Node) Denied(p rights.Principal) error {
	if certs := n.cfg.Auth.Certificates(); certs != nil {
		return certs.DeniedName(p)
	}
	return nil
}
