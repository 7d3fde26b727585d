package topology

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"reflect"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
)

// LayoutChange describes a change to the cluster layout. The cluster then rebalances automatically,
// and objects stay readable and writable meanwhile. Cancel, GiveUp and Refill cannot be combined
// with each other, or with adding, removing, reweighting or redrawing.
type LayoutChange struct {
	AddNodes    []NewNode
	AddBackends []NewBackend
	Remove      []foci.BackendID          // Remove lists backends to drain into the rest of their groups and then remove.
	RemoveNodes []foci.NodeID             // RemoveNodes lists nodes to remove with all their backends.
	Weights     map[foci.BackendID]uint32 // Weights sets new weights. A backend's load is proportional to its weight.
	Redraw      []foci.BackendID          // Redraw lists backends that get new ring positions, and thus other objects.

	Cancel foci.BackendID // Cancel stops the transfer to this backend. It also stops the other transfers that the same change started in the backend's group. A transfer that is merging cannot be canceled. For an automatically placed disk, Cancel stops the disk's removal.
	GiveUp foci.BackendID // GiveUp declares a backend lost. The backends that take over its ranges continue with the data that they already have and with data from the other groups.
	Refill foci.BackendID // Refill fills this backend's new directory from the other groups.
	// AcceptLoss allows a Refill that loses data. The refill may then start even if some buckets have no other group to
	// copy from. The refill may also finish even if most groups have lost their data. That second permission also
	// applies to a refill that is already running.
	AcceptLoss bool
	// Merge makes a Refill keep the records of an outdated directory, which a finished refill has replaced. Use it only
	// if that directory has the only copy of some data, because after a merge, a write that failed before the
	// replacement can take effect.
	Merge bool

	// LostNodes removes nodes that will never return, and accepts the loss of writes that only those nodes
	// held. The other backends of their groups take over immediately, even if most groups are affected or
	// transfers are running. The change fails if one of the nodes responds. LostNodes can be combined only with Why.
	LostNodes []foci.NodeID

	// Limits sets how many bytes of each disk an automatic cluster may use. Zero removes a limit. Limits can be combined
	// only with AcceptLower, IfEpoch and Why.
	Limits map[foci.BackendID]int64
	// AcceptLower confirms a change of automatically placed disks for which [report.LayoutImpact.LowersRedundancy] is true.
	// Without AcceptLower, such a change fails with PreconditionFailed.
	AcceptLower bool
	// Placement is [PlacementAutomatic] or [PlacementManual], and switches the cluster to that kind of placement. It
	// can be combined only with IfEpoch and Why.
	Placement string

	// IfEpoch, if not zero, makes the change fail with PreconditionFailed unless the layout still has
	// this epoch. Use it to apply exactly the change that PlanLayout has shown. IfEpoch cannot be combined
	// with Cancel, GiveUp or Refill.
	IfEpoch foci.Epoch

	Why string // Why is a reason of up to 200 bytes, which is recorded in the layout history.
}

// NewNode is a node to add to the layout. The node must be running.
type NewNode struct {
	ID    foci.NodeID
	Name  string   // a unique, human-readable name
	Addrs []string // host:port:family-table
}

// NewBackend is a backend that is added to a node.
type NewBackend struct {
	Node   foci.NodeID
	Group  foci.Group // Group is 0 for a disk that an automatic cluster places.
	Dir    string     // Dir defaults to an unused directory from the node's configuration, or to a subdirectory of the node's directory.
	Weight uint32     // Weight defaults to 100, and needs a group.
	Limit  int64      // Limit is how many bytes of the disk Foci may use, or 0 for all. It cannot be combined with Group.
}

// LayoutPlan lists the data transfers that a layout change causes.
type LayoutPlan struct {
	Epoch     foci.Epoch `json:"epoch"` // epoch of the layout that includes the change
	Transfers []Transfer `json:"transfers"`
	// Added lists the IDs of the new backends, in the order of the request. Each call draws new IDs.
	Added []foci.BackendID `json:"added,omitempty"`
	// Impact describes the resulting space and tolerance. Only [PlanLayout] sets it.
	Impact *report.LayoutImpact `json:"impact,omitempty"`
}

// Transfer is the data that one backend takes over from another.
type Transfer struct {
	Group   foci.Group     `json:"group"`
	From    foci.BackendID `json:"from"` // From equals To if lost data is refilled from the other groups.
	To      foci.BackendID `json:"to"`
	Share   float64        `json:"share"`   // fraction of the group's objects, 0 to 1
	Objects uint64         `json:"objects"` // Objects and Bytes are estimates.
	Bytes   uint64         `json:"bytes"`
}

// PlanLayout validates a layout change, and returns the transfers that it would cause and their impact. It changes
// nothing. [ChangeLayout] does not ask for confirmation, so check [report.LayoutImpact.LowersRedundancy] first.
func PlanLayout(ctx context.Context, c *client.Client, ch *LayoutChange) (*LayoutPlan, error) {
	return changeLayout(ctx, c, ch, true)
}

// ChangeLayout changes the layout. It requires administrator rights and a majority of the keepers.
// It returns once the transfers have started; [Layout] shows their progress. Concurrent
// changes are applied one after another, each to the newest layout. If ChangeLayout fails with
// OutcomeUnknown, check the layout before you retry.
func ChangeLayout(ctx context.Context, c *client.Client, ch *LayoutChange) (*LayoutPlan, error) {
	return changeLayout(ctx, c, ch, false)
}

func changeLayout(ctx context.Context, c *client.Client, ch *LayoutChange, plan bool) (*LayoutPlan, error) {
	self := peer.Of(c)
	q, err := ch.request()
	if err != nil {
		return nil, err
	}
	var done *status.Change
	ask := func(n foci.NodeID) (err error) {
		done, err = peer.OptionsOf(c).Watch.ChangeLayout(ctx, self, n, q, plan)
		return err
	}
	if n := requiredNode(c, ch); n.IsZero() {
		err = self.AnyNode(ask)
	} else {
		err = ask(n)
	}
	if err != nil {
		return nil, explainChangeError(c, ch, err)
	}
	p := estimate(ctx, c, done)
	added := q.AddBackends
	if q.Conditional != nil {
		added = q.Conditional.Change.AddBackends
	}
	for _, b := range added {
		p.Added = append(p.Added, b.ID)
	}
	if len(done.Impact) > 0 {
		if err := json.Unmarshal(done.Impact, &p.Impact); err != nil {
			return nil, foci.Errorf(foci.Protocol, "invalid response to a layout change: %w", err)
		}
	}
	return p, nil
}

// explainChangeError adds the likely cause to the error of a layout change.
func explainChangeError(c *client.Client, ch *LayoutChange, err error) error {
	p := peer.Of(c)
	l, kind := p.Layout(), foci.KindOf(err)
	if b := l.Backend(ch.Refill); b != nil && (kind == foci.NoRoute || kind == foci.Unreachable) && !p.Paths().IsUp(b.Node) {
		return &foci.Error{
			Kind: kind, Where: "backend " + b.ID.Short(), Msg: "a refill runs on the backend's node, and node " + peer.NodeName(l, b.Node) + " does not respond",
			Fix: "start the node; if its machine is lost, replace the node: see foci help node remove",
		}
	}
	return err
}

// requiredNode returns the node that must validate a change because only that node knows its
// directories. It returns the zero ID if any node can validate the change.
func requiredNode(c *client.Client, ch *LayoutChange) (n foci.NodeID) {
	l := peer.Of(c).Layout()
	if b := l.Backend(ch.Refill); b != nil {
		return b.Node
	}
	if l != nil && l.IsVacant(ch.Refill) {
		return l.VacancyOf(ch.Refill).Node
	}
	if len(ch.AddBackends) > 0 && l.Node(ch.AddBackends[0].Node) != nil {
		return ch.AddBackends[0].Node
	}
	return n
}

// request converts ch to a request. It generates the IDs of new backends on the client, so that a
// duplicate request adds nothing twice.
func (ch *LayoutChange) request() (*status.ChangeRequest, error) {
	if len(ch.LostNodes) > 0 && !reflect.DeepEqual(*ch, LayoutChange{LostNodes: ch.LostNodes, Why: ch.Why}) {
		return nil, foci.Errorf(foci.Invalid, "LostNodes cannot be combined with other changes")
	}
	q := &status.ChangeRequest{LostNodes: ch.LostNodes, Cancel: ch.Cancel, GiveUp: ch.GiveUp, Refill: ch.Refill, AcceptLoss: ch.AcceptLoss, Why: cmp.Or(ch.Why, peer.DefaultWhy)}
	if ch.Merge {
		if ch.Refill.IsZero() {
			return nil, foci.Errorf(foci.Invalid, "Merge needs Refill")
		}
		q.Refill, q.Merge = foci.BackendID{}, ch.Refill
	}
	q.Remove, q.RemoveNodes, q.Weights, q.Redraw = ch.Remove, ch.RemoveNodes, ch.Weights, ch.Redraw
	if err := ch.addDiskFields(q); err != nil {
		return nil, err
	}
	for _, n := range ch.AddNodes {
		added := layout.Node{ID: n.ID, Name: n.Name}
		for _, text := range n.Addrs {
			a, err := route.ParseAddress(text)
			if err != nil {
				return nil, err
			}
			added.Addrs = append(added.Addrs, a)
		}
		q.AddNodes = append(q.AddNodes, added)
	}
	for _, b := range ch.AddBackends {
		id, err := foci.NewUUID(rand.Reader)
		if err != nil {
			return nil, err
		}
		q.AddBackends = append(q.AddBackends, layout.Backend{
			ID: id, Node: b.Node, Group: b.Group, Dir: b.Dir, Weight: b.Weight, DiskFields: layout.DiskFields{Limit: b.Limit},
		})
	}
	switch {
	case ch.IfEpoch == 0:
		return q, nil
	case !ch.Cancel.IsZero() || !ch.GiveUp.IsZero() || !ch.Refill.IsZero():
		return nil, foci.Errorf(foci.Invalid, "IfEpoch cannot be combined with Cancel, GiveUp or Refill")
	}
	return &status.ChangeRequest{Conditional: &status.ConditionalChange{Epoch: ch.IfEpoch, Change: q.Change}, Automatic: q.Automatic, Why: q.Why}, nil
}
