package topology

import (
	"context"
	"slices"

	"github.com/foci-store/foci/internal/buckets/bucketlayout"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// LayoutStatus describes the cluster layout: which backends store which token ranges, and which
// nodes decide on layout changes.
type LayoutStatus struct {
	Cluster       string              `json:"cluster"`
	Epoch         foci.Epoch          `json:"epoch"`
	DefaultGroups []foci.Group        `json:"default_groups"`
	Keepers       []KeeperStatus      `json:"keepers"`
	Nodes         []LayoutNode        `json:"nodes"`
	Backends      []LayoutBackend     `json:"backends"`
	Moves         []report.MoveReport `json:"moves"`
	History       []LayoutEvent       `json:"history"` // the last changes, oldest first
	Text          []byte              `json:"-"`       // the layout in JSON, as nodes store it

	// Vacant lists the backends whose data healing has moved to other disks. They are not in Backends.
	Vacant []LayoutBackend `json:"vacant,omitempty"`
	// GroupChange is the running change of groups, or nil.
	GroupChange *bucketlayout.GroupChange `json:"group_change,omitempty"`
	// Conversions lists the buckets whose replicas are shrinking full copies to shards, or expanding shards.
	Conversions []bucketlayout.GroupChange `json:"conversions,omitempty"`
	// DefaultErasure is the erasure code of new buckets, or nil.
	DefaultErasure *bucketlayout.DefaultErasure `json:"default_erasure,omitempty"`
	// DefaultCompression is the compression of new buckets. It is empty if they are not compressed.
	DefaultCompression client.Compression `json:"default_compression,omitempty"`
	// Automatic reports that the cluster places its data by itself.
	Automatic bool `json:"automatic,omitempty"`
}

// Changes returns the running change of groups, if there is one, followed by the conversions.
func (l *LayoutStatus) Changes() []bucketlayout.GroupChange {
	if l.GroupChange == nil {
		return l.Conversions
	}
	return append([]bucketlayout.GroupChange{*l.GroupChange}, l.Conversions...)
}

// AllBackends returns a new slice with the entries of Backends and Vacant.
func (l *LayoutStatus) AllBackends() []LayoutBackend { return slices.Concat(l.Backends, l.Vacant) }

// KeeperStatus describes a keeper: a member of the consensus group that decides on layout changes.
// A change needs a majority of the keepers.
type KeeperStatus struct {
	ID     foci.NodeID `json:"id"`
	Name   string      `json:"name"`
	Up     bool        `json:"up"`
	Joined bool        `json:"joined"` // Joined reports whether the keeper has the layout log and votes.
	Leader bool        `json:"leader"`
	// Trouble says why the keeper does not run, and what to do. It is empty for a working keeper.
	Trouble string `json:"trouble,omitempty"`
}

// LayoutNode is a node of the layout.
type LayoutNode struct {
	ID      foci.NodeID `json:"id"`
	Name    string      `json:"name"`
	Addrs   []string    `json:"addrs"`
	Leaving bool        `json:"leaving,omitempty"` // Leaving means that the node is removed once its backends are empty.

	Maintenance bool `json:"maintenance,omitempty"` // Maintenance reports that healing is suspended for the node.
}

// LayoutBackend is a backend of the layout.
type LayoutBackend struct {
	ID     foci.BackendID `json:"id"`
	Node   foci.NodeID    `json:"node"`
	Name   string         `json:"name"` // the node's name
	Group  foci.Group     `json:"group"`
	Weight uint32         `json:"weight"`
	Dir    string         `json:"dir,omitempty"` // empty unless the layout sets the directory
	Share  float64        `json:"share"`         // fraction of the group's objects, 0 to 1

	Healing string `json:"healing,omitempty"` // Healing is BackendDraining, BackendVacant, BackendReturning or empty.

	// Disk identifies the backend's disk if automatic placement has placed the backend. One of the disk's backends
	// has this ID, and only that backend has the fields below.
	Disk    foci.BackendID `json:"disk,omitzero"`
	Size    int64          `json:"size_bytes,omitempty"`  // Size is the disk's last known capacity.
	Limit   int64          `json:"limit_bytes,omitempty"` // Limit is how much of the disk Foci may use, or 0 for all of it.
	Leaving bool           `json:"leaving,omitempty"`     // Leaving means that the disk is removed once it is empty.
}

// Layout fetches the cluster layout from any reachable node, and adds the progress of the running
// range transfers.
func Layout(ctx context.Context, c *client.Client) (*LayoutStatus, error) {
	snap, s, err := bucketlayout.FetchLayout(ctx, c)
	if err != nil {
		return nil, err
	}
	out := describeLayout(snap, s)
	if out.Text, err = snap.Marshal(); err != nil {
		return nil, err
	}
	addProgress(ctx, c, out, snap)
	out.GroupChange, out.Conversions, out.DefaultErasure = bucketlayout.RunningChange(ctx, c, snap), bucketlayout.Conversions(ctx, c, snap, snap.CodedBuckets()), bucketlayout.DefaultErasureIn(snap)
	if snap.DefaultCompression.IsOn() {
		out.DefaultCompression = client.Compression(snap.DefaultCompression)
	}
	return out, nil
}

func describeLayout(l *layout.Snapshot, s *status.Layout) *LayoutStatus {
	out := &LayoutStatus{Cluster: l.Cluster, Epoch: l.Epoch, DefaultGroups: l.GroupsOf(""), Moves: []report.MoveReport{}, Automatic: l.IsAutomatic()}
	for _, k := range s.Keepers {
		out.Keepers = append(out.Keepers, KeeperStatus{ID: k.Node, Name: peer.NodeName(l, k.Node), Up: k.Up, Joined: k.Joined, Leader: k.Node == s.Leader, Trouble: k.Trouble})
	}
	for i := range l.Nodes {
		n := LayoutNode{ID: l.Nodes[i].ID, Name: l.Nodes[i].Name, Leaving: l.Nodes[i].Leaving, Maintenance: l.InMaintenance(l.Nodes[i].ID)}
		for _, a := range l.Nodes[i].Addrs {
			n.Addrs = append(n.Addrs, a.String())
		}
		out.Nodes = append(out.Nodes, n)
	}
	for _, e := range l.History {
		out.History = append(out.History, LayoutEvent{Epoch: e.Epoch, Lineage: int(e.Epoch / layout.Span), Time: e.Time, Why: e.Why})
	}
	shares := sharesOf(l)
	describe := func(b *layout.Backend) LayoutBackend {
		return LayoutBackend{
			ID: b.ID, Node: b.Node, Name: peer.NodeName(l, b.Node), Group: b.Group, Weight: b.Weight, Dir: b.Dir, Share: shares[b.ID], Healing: healingStateOf(l, b.ID),
			Disk: b.Disk, Size: b.Size, Limit: b.Limit, Leaving: b.Leaving,
		}
	}
	for i := range l.Backends {
		out.Backends = append(out.Backends, describe(&l.Backends[i]))
	}
	for _, b := range l.VacantBackends() {
		out.Vacant = append(out.Vacant, describe(&b))
	}
	return out
}

// sharesOf returns the fraction of its group's objects that each backend owns.
func sharesOf(l *layout.Snapshot) map[foci.BackendID]float64 {
	shares := map[foci.BackendID]float64{}
	for g := range l.Ring.Groups() {
		for o, share := range l.Ring.Shares(g) {
			shares[o.Backend] = share
		}
	}
	return shares
}

// addProgress adds the progress of each range transfer, as reported by the node of the receiving
// backend.
func addProgress(ctx context.Context, c *client.Client, s *LayoutStatus, l *layout.Snapshot) {
	reports := map[foci.NodeID]*peer.ProcessStatus[report.NodeReport]{}
	if len(l.Moves) > 0 {
		for _, p := range peer.AskAll[report.NodeReport](ctx, c, l, status.AskNode) {
			reports[p.ID] = &p
		}
	}
	for i := range l.Moves {
		m := &l.Moves[i]
		r := report.MoveReport{Backend: m.To, Group: m.Group, Merging: m.Switched != 0, Lost: !m.Birth.IsZero()}
		p := reports[l.Backend(m.To).Node]
		if p.Is == nil {
			r.Stuck, r.Why = true, "the backend's node does not respond: "+p.Error
		} else if j := slices.IndexFunc(p.Is.Moves, func(r report.MoveReport) bool { return r.Backend == m.To }); j >= 0 {
			r = p.Is.Moves[j]
			r.Stuck = r.Stuck && p.Is.Epoch >= l.Epoch // Ignore Stuck from a node with an older layout, because the newer layout may have resolved the cause.
		}
		r.Node, r.Share = p.Name, m.Fraction()
		s.Moves = append(s.Moves, r)
	}
}
