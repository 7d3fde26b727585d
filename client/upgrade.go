package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// FeatureLevel describes a feature level. A cluster writes only the formats of its level and of lower levels.
type FeatureLevel struct {
	Level   int    `json:"level"`
	Release string `json:"release"` // Release is the oldest release that a node can run at this level.
	Adds    string `json:"adds"`    // Adds lists the features that the level adds.
}

// UpgradeNode describes which release a node in the layout runs.
type UpgradeNode struct {
	Name     string `json:"name"`
	Build    string `json:"build,omitempty"` // Build is the version that the node reports.
	Supports int    `json:"supports"`        // Supports is the node's highest feature level. It is 0 if Error is set.
	Error    string `json:"error,omitempty"` // Error says why the node did not respond.
}

// UpgradeStatus is the progress of an upgrade. It covers the levels that this client's release knows.
type UpgradeStatus struct {
	Current FeatureLevel   `json:"current"`
	Pending []FeatureLevel `json:"pending"` // Pending lists the levels that finalizing would add.
	Nodes   []UpgradeNode  `json:"nodes"`
	// Ready reports that a level is pending, and that every node responds and supports all pending levels. A node
	// whose backends are all vacant need not respond.
	Ready bool `json:"ready"`
	// ClientIsOlder reports that a node speaks a newer protocol than this client, and may know more levels.
	ClientIsOlder bool `json:"client_is_older,omitempty"`
}

func describeLevel(l feature.Level) FeatureLevel {
	return FeatureLevel{Level: int(l), Release: l.Info().Release, Adds: l.Info().Adds}
}

// FeatureLevel returns the level in the client's current layout. It sends no request and needs no rights.
func (a *Admin) FeatureLevel() FeatureLevel { return describeLevel(a.c.layout.Load().Level()) }

// UpgradeStatus returns the cluster's feature level and the releases of its nodes. It fails as
// [Client.Nodes] does.
func (a *Admin) UpgradeStatus(ctx context.Context) (*UpgradeStatus, error) {
	nodes, err := a.c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	l := a.c.layout.Load()
	s := &UpgradeStatus{Current: describeLevel(l.Level()), Pending: []FeatureLevel{}, Ready: !l.Allows(feature.Newest)}
	for level := l.Level() + 1; level <= feature.Newest; level++ {
		s.Pending = append(s.Pending, describeLevel(level))
	}
	for _, n := range nodes {
		if l.Node(n.ID) == nil {
			continue
		}
		node := UpgradeNode{Name: n.Name}
		if n.Node == nil {
			node.Error = cmp.Or(n.Error, "the node did not respond")
		} else {
			node.Build, node.Supports = n.Node.Build, int(feature.Supported(n.Node.Protocols.Max))
			s.ClientIsOlder = s.ClientIsOlder || n.Node.Protocols.Max > wire.MaxProtocol
		}
		s.Nodes = append(s.Nodes, node)
		s.Ready = s.Ready && (node.Supports == int(feature.Newest) || n.Node == nil && l.IsVacated(n.ID))
	}
	return s, nil
}

// FinalizeOptions are the options of [Admin.FinalizeUpgrade].
type FinalizeOptions struct {
	// Skip names nodes that need not respond. Such a node must be upgraded before it can serve again.
	Skip []string
	Why  string // Why is recorded in the layout history.
}

// FinalizeUpgrade raises the cluster to the newest feature level of this client's release. Afterwards, no
// node can run a release that lacks the level. Older clients keep working.
//
// The call needs administrator rights, and may be repeated after any error. It fails with Invalid if a node
// runs an older release, and with Unreachable if a node does not respond.
func (a *Admin) FinalizeUpgrade(ctx context.Context, o FinalizeOptions) error {
	q, nodes := &status.Finalize{Level: feature.Newest}, a.c.layout.Load().Nodes
	for _, name := range o.Skip {
		i := slices.IndexFunc(nodes, func(n layout.Node) bool { return n.Name == name })
		if i < 0 {
			return &foci.Error{Kind: foci.NotFound, Where: "node " + foci.Clip(name), Msg: "not in the layout", Fix: "foci upgrade status lists the nodes"}
		}
		q.Skip = append(q.Skip, nodes[i].ID)
	}
	return a.c.peer.Finalize(ctx, q, cmp.Or(o.Why, "a client in Go"))
}
