package layout

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// MaxRedraw is the maximum number of backends whose ring points one change may
// regenerate.
const MaxRedraw = 64

// Change is a layout change requested by an operator.
type Change struct {
	AddNodes []Node `json:"add_nodes,omitempty"` // a zero ID is replaced by a random one
	// AddBackends must have no points. A zero ID is replaced by a random one, and a
	// zero weight means DefaultWeight. A backend may belong to a node in AddNodes
	// if the caller has set that node's ID.
	AddBackends []Backend                 `json:"add_backends,omitempty"`
	Remove      []foci.BackendID          `json:"remove,omitempty"`       // the remaining backends of the group take over
	RemoveNodes []foci.NodeID             `json:"remove_nodes,omitempty"` // with all their backends
	Weights     map[foci.BackendID]uint32 `json:"weights,omitempty"`
	Redraw      []foci.BackendID          `json:"redraw,omitempty"` // backends that get new ring points; at most MaxRedraw
}

// MemberEditor adds and removes nodes and backends, and changes their weights.
type MemberEditor struct{ base *Layout }

// EditMembers returns the [MemberEditor] whose edits start from l.
func (l *Layout) EditMembers() MemberEditor { return MemberEditor{l} }

// Change returns a layout in which the change has begun: the new moves are in
// their copy phase, and ownership is unchanged. It fails if an affected group
// already has moves or would be left without a backend. The random argument supplies new IDs
// and the positions of redrawn points.
//
// Backends of [Layout.UnusedGroups] are an exception: they can always be removed, and leave at once. Copying moves of
// healing yield to the change, and a vacant backend can be removed or reweighted.
func (ed MemberEditor) Change(request *Change, random io.Reader) (*Layout, error) {
	next := newMemberChange(ed.base)
	c := next.yieldHealing(request)
	if err := next.add(c, random); err != nil {
		return nil, err
	}
	for _, id := range slices.SortedFunc(maps.Keys(c.Weights), compareIDs) {
		b, err := next.backend(id)
		if err != nil {
			return nil, err
		}
		if c.Weights[id] == 0 {
			return nil, refuse(foci.Invalid, next.name(id), "weight 0 is not allowed", "remove the backend instead")
		}
		b.Weight = c.Weights[id]
		next.touched[b.Group] = true
	}
	if err := next.remove(c.Remove, c.RemoveNodes); err != nil {
		return nil, err
	}
	if err := next.checkRedraw(c.Redraw); err != nil {
		return nil, err
	}
	if len(next.touched) == 0 && len(c.AddNodes)+len(c.RemoveNodes)+len(request.Remove)+len(request.Weights) == 0 {
		return nil, refuse(foci.Invalid, "change", "the layout change is empty", "specify nodes or backends to add or remove, new weights, or backends to redraw")
	}
	if err := newValidator(next.Layout).check(); err != nil {
		return nil, err
	}
	if err := next.removeFromUnusedGroups(); err != nil {
		return nil, err
	}
	for _, g := range slices.Sorted(maps.Keys(next.touched)) {
		if next.adopted[g] {
			continue
		}
		if err := next.moveGroup(g, c.Redraw, random); err != nil {
			return nil, err
		}
	}
	return next.validated()
}

// DropNodes removes leaving nodes that have no backends. It fails if there is no such node.
func (ed MemberEditor) DropNodes() (*Layout, error) {
	mayLeave := func(n Node) bool {
		return n.Leaving && !slices.ContainsFunc(ed.base.Backends, func(b Backend) bool { return b.Node == n.ID })
	}
	if !slices.ContainsFunc(ed.base.Nodes, mayLeave) { // A keeper polls this method, and a draft copies every bucket.
		return nil, refuse(foci.Invalid, "layout", "no node is waiting to leave", "use foci node remove to remove a node")
	}
	next := newDraft(ed.base)
	next.Nodes = slices.DeleteFunc(next.Nodes, mayLeave)
	return next.validated()
}

// memberChange is a draft in which the members change.
type memberChange struct {
	draft
	touched map[foci.Group]bool     // touched holds the groups whose token ranges must be divided again.
	leaving map[foci.BackendID]bool // leaving holds the backends that the change removes.
	adopted map[foci.Group]bool     // adopted holds the groups in which the moves of healing already carry out the change.
}

func newMemberChange(base *Layout) *memberChange {
	return &memberChange{
		draft: newDraft(base), touched: make(map[foci.Group]bool), leaving: make(map[foci.BackendID]bool), adopted: make(map[foci.Group]bool),
	}
}

// add appends new nodes and backends.
func (mc *memberChange) add(c *Change, random io.Reader) error {
	for _, n := range c.AddNodes {
		if n.ID.IsZero() {
			id, err := foci.NewUUID(random)
			if err != nil {
				return err
			}
			n.ID = id
		}
		n.Addrs = slices.Clone(n.Addrs)
		mc.Nodes = append(mc.Nodes, n)
	}
	for _, b := range c.AddBackends {
		if len(b.Points) > 0 || !b.Birth.IsZero() {
			return refuse(foci.Invalid, "new backend of node "+b.Node.String(), "the request sets the backend's points or birth (disk generation)", "omit both fields, because they are assigned automatically")
		}
		if slices.ContainsFunc(mc.Nodes, func(n Node) bool { return n.ID == b.Node && n.Leaving }) {
			return refuse(foci.Invalid, "new backend of node "+b.Node.String(), "the node is leaving the cluster", "add the backend to another node")
		}
		if b.ID.IsZero() {
			id, err := foci.NewUUID(random)
			if err != nil {
				return err
			}
			b.ID = id
		}
		if b.Weight == 0 {
			b.Weight = DefaultWeight
		}
		mc.touched[b.Group] = true
		mc.Backends = append(mc.Backends, b)
	}
	return nil
}

// remove marks the given nodes, their backends and the given backends as leaving.
func (mc *memberChange) remove(backends []foci.BackendID, nodes []foci.NodeID) error {
	for _, id := range backends {
		if _, err := mc.backend(id); err != nil {
			return err
		}
		mc.leaving[id] = true
	}
	for _, id := range nodes {
		i := slices.IndexFunc(mc.Nodes, func(n Node) bool { return n.ID == id })
		if i < 0 {
			return refuse(foci.NotFound, "node "+id.String(), "not in the layout", "foci layout show lists the nodes")
		}
		mc.markLeaving(&mc.Nodes[i])
		for j := range mc.Backends {
			if mc.Backends[j].Node == id {
				mc.leaving[mc.Backends[j].ID] = true
			}
		}
	}
	for i := range mc.Backends {
		if b := &mc.Backends[i]; mc.leaving[b.ID] {
			mc.touched[b.Group] = true
		}
	}
	return nil
}

func (mc *memberChange) checkRedraw(ids []foci.BackendID) error {
	if len(ids) > MaxRedraw {
		return refuse(foci.TooLarge, "redraw", fmt.Sprintf("%d backends, want at most %d", len(ids), MaxRedraw), "redraw them in several changes")
	}
	for _, id := range ids {
		b, err := mc.backend(id)
		if err != nil {
			return err
		}
		if mc.leaving[id] {
			return refuse(foci.Invalid, mc.name(id), "the change both removes and redraws this backend", "either remove the backend or redraw it")
		}
		mc.touched[b.Group] = true
		alone := !slices.ContainsFunc(mc.Backends, func(o Backend) bool { return o.Group == b.Group && o.ID != id && !mc.leaving[o.ID] })
		if alone {
			return refuse(foci.Invalid, mc.name(id), "the backend is the only one in its group, so redrawing its points has no effect", "add a backend to the group first")
		}
	}
	return nil
}

// removeFromUnusedGroups removes the leaving backends of unused groups at once, and deletes those groups from
// mc.touched. Such a group has nothing to transfer, so its moves end and none of its nodes has to respond.
func (mc *memberChange) removeFromUnusedGroups() error {
	for _, g := range mc.UnusedGroups() {
		if !slices.ContainsFunc(mc.Backends, func(b Backend) bool { return b.Group == g && mc.leaving[b.ID] }) {
			continue
		}
		delete(mc.touched, g)
		mc.switchWholeRing()
		mc.Moves = slices.DeleteFunc(mc.Moves, func(m Move) bool { return m.Group == g })
		mc.Backends = slices.DeleteFunc(mc.Backends, func(b Backend) bool {
			return b.Group == g && (mc.leaving[b.ID] || slices.ContainsFunc(mc.Nodes, func(n Node) bool { return n.ID == b.Node && n.Leaving }))
		})
		rest, index := mc.ringGroup(g)
		if len(rest) == 0 {
			continue
		}
		for i := range rest {
			rest[i].Points = nil
		}
		if err := ring.Place(rest, len(mc.Backends)); err != nil {
			return err
		}
		mc.setPoints(rest, index)
	}
	return nil
}

// moveGroup creates the moves of one group. Ring points do not change until the
// moves are switched.
func (mc *memberChange) moveGroup(g foci.Group, redraw []foci.BackendID, random io.Reader) error {
	for i := range mc.Moves {
		if m := &mc.Moves[i]; m.Group == g {
			return refuse(foci.Busy, mc.name(m.To), "data is still moving to this backend, and a group allows only one change at a time", "wait until foci layout show lists no moves of the group, or end them with foci backend cancel")
		}
	}
	before, index := mc.ringGroup(g)
	after, hasPoints := slices.Clone(before), false
	anyRemains := false
	for i := range after {
		hasPoints = hasPoints || len(after[i].Points) > 0
		if mc.leaving[after[i].ID] {
			after[i].Weight = 0
		} else {
			anyRemains = true
		}
	}
	if !anyRemains {
		return mc.refuseLastBackend(g, "first add another backend to the group with foci backend add")
	}
	if err := ring.Place(after, len(mc.Backends)); err != nil {
		return err
	}
	if !hasPoints { // a new group: there is nothing to move
		mc.setPoints(after, index)
		return nil
	}
	for i := range after {
		if !slices.Contains(redraw, after[i].ID) {
			continue
		}
		var where [8]byte
		if _, err := io.ReadFull(random, where[:]); err != nil {
			return foci.Errorf(foci.Internal, "generating random ring points: %w", err)
		}
		if err := ring.Redraw(after, i, len(mc.Backends), binary.BigEndian.Uint64(where[:])); err != nil {
			return err
		}
	}
	for i := range after {
		if n := len(after[i].Points); n > foci.MaxPoints {
			return refuse(foci.TooLarge, mc.name(after[i].ID), "the change would exceed the limit of ring points per backend", "redraw its points first")
		}
	}
	return mc.addMoves(mc.Epoch, g, before, after)
}

func compareIDs(a, b foci.BackendID) int { return bytes.Compare(a[:], b[:]) }
