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
	"github.com/foci-store/foci/internal/core/route"
)

// MaxRedraw is the maximum number of backends whose ring points one change may
// regenerate.
const MaxRedraw = 64

// Change is a layout change requested by an operator.
type Change struct {
	AddNodes []Node `json:"add_nodes,omitempty"` // a zero ID is replaced by a random one
	// AddBackends must have no points. A zero ID is replaced by a random one, and a
	// zero weight means DefaultWeight. A backend may belong to a node in AddNodes
	// if the caller has set that node's ID. In an automatic cluster, group 0 adds a disk.
	AddBackends []Backend                 `json:"add_backends,omitempty"`
	Remove      []foci.BackendID          `json:"remove,omitempty"`       // the remaining backends of the group take over
	RemoveNodes []foci.NodeID             `json:"remove_nodes,omitempty"` // with all their backends
	Weights     map[foci.BackendID]uint32 `json:"weights,omitempty"`
	Redraw      []foci.BackendID          `json:"redraw,omitempty"` // backends that get new ring points; at most MaxRedraw

	Limits map[foci.BackendID]int64 `json:"limits,omitempty"` // Limits sets the size limits of disks. Zero removes a limit.
	// AcceptLower lets all leaving disks leave even if that lowers a tolerance or the number of default groups.
	AcceptLower bool `json:"accept_lower,omitempty"`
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
// Backends of [Layout.UnusedGroups] are an exception: they can always be removed, and leave at once. The change takes
// precedence over healing's copying moves, and a vacant backend can be removed or reweighted. A change of planned disks
// starts no moves.
func (ed MemberEditor) Change(request *Change, random io.Reader) (*Layout, error) {
	next := newMemberChange(ed.base)
	c, err := next.changeDisks(request)
	if err != nil {
		return nil, err
	}
	c = next.yieldHealing(c)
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
	next.remove(c.Remove)
	if err := next.checkRedraw(c.Redraw); err != nil {
		return nil, err
	}
	if len(next.touched) == 0 && len(c.AddNodes)+len(c.AddBackends)+len(c.Limits)+len(request.RemoveNodes)+len(request.Remove)+len(request.Weights) == 0 {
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
		if err := next.moveGroup(g, c, random); err != nil {
			return nil, err
		}
	}
	next.dropUnusedBackends()
	// After a switch back to manual placement, groups share disks, and the weights cannot keep their ranges apart.
	if err := ed.base.refuseCollisions(next.collisions(), "first "+switchCommand+", so that Foci chooses the disks"); err != nil {
		return nil, err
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

// SetAddresses records a node's present addresses.
func (ed MemberEditor) SetAddresses(node foci.NodeID, addrs []route.Address) (*Layout, error) {
	next := newDraft(ed.base)
	i := slices.Index(next.NodeIDs(), node)
	if i < 0 {
		return nil, refuse(foci.NotFound, "node "+node.String(), "not in the layout", "list the nodes", "foci layout show")
	}
	next.Nodes[i].Addrs = slices.Clone(addrs)
	return next.validated()
}

// memberChange is a draft in which the members change.
type memberChange struct {
	draft
	touched map[foci.Group]bool     // touched holds the groups whose token ranges must be divided again.
	leaving map[foci.BackendID]bool // leaving holds the backends that the change removes.
	adopted map[foci.Group]bool     // adopted holds the groups in which the moves of healing already carry out the change.

	mayShare bool // mayShare lets a disk take over several lost slots of a range.
}

func newMemberChange(base *Layout) *memberChange {
	return &memberChange{
		draft: newDraft(base), touched: make(map[foci.Group]bool), leaving: make(map[foci.BackendID]bool), adopted: make(map[foci.Group]bool),
	}
}

// add appends new nodes and backends.
func (mc *memberChange) add(c *Change, random io.Reader) error {
	for _, n := range c.AddNodes {
		if n.Leaving || n.Place != (Place{}) || n.SparedAt != 0 {
			return refuse(foci.Invalid, "new node "+foci.Clip(n.Name), "the request sets fields that the cluster maintains", "give only the ID, the name and the addresses")
		}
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
		if err := mc.prepareDisk(&b); err != nil {
			return err
		}
		if b.Weight == 0 {
			b.Weight = DefaultWeight
		}
		if !b.IsMain() {
			mc.touched[b.Group] = true
		}
		mc.Backends = append(mc.Backends, b)
	}
	return nil
}

// removeNodes marks nodes as leaving, and returns their backends other than the extra backends.
func (mc *memberChange) removeNodes(nodes []foci.NodeID) (disks []foci.BackendID, err error) {
	for _, id := range nodes {
		i := slices.Index(mc.NodeIDs(), id)
		if i < 0 {
			return nil, refuse(foci.NotFound, "node "+id.String(), "not in the layout", "list the nodes", "foci layout show")
		}
		mc.markLeaving(&mc.Nodes[i])
		for j := range mc.Backends {
			if b := &mc.Backends[j]; b.Node == id && !b.IsExtra() {
				disks = append(disks, b.ID)
			}
		}
	}
	return disks, nil
}

// remove marks backends as leaving. It skips those that have left since the change began.
func (mc *memberChange) remove(backends []foci.BackendID) {
	for i := range mc.Backends {
		b := &mc.Backends[i]
		if !slices.Contains(backends, b.ID) {
			continue
		}
		mc.leaving[b.ID] = true
		if !b.isIdle() || mc.hasMoveTo(b.ID) || mc.IsSwitchedSource(b.ID) {
			mc.touched[b.Group] = true
		}
	}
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
		// All backends of a planned group lose their ranges, because only the planner can keep its slots apart from those of
		// other groups.
		leaves := func(b Backend) bool {
			return b.Group == g && (mc.leaving[b.ID] || mc.IsPlanned(&b) || slices.ContainsFunc(mc.Nodes, func(n Node) bool { return n.ID == b.Node && n.Leaving }))
		}
		for i, b := range mc.Backends {
			if leaves(b) {
				mc.Backends[i].Points = nil
			}
		}
		mc.Backends = slices.DeleteFunc(mc.Backends, func(b Backend) bool { return leaves(b) && !b.IsMain() })
		rest, index := mc.activeGroup(g, nil)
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

// activeGroup is like [Members.ringGroup], but omits the idle backends that get no new weight. In a manual cluster, an
// idle backend stays only for the extra backends in its directory, and an operator may have removed it.
func (mc *memberChange) activeGroup(g foci.Group, weights map[foci.BackendID]uint32) (group []ring.Backend, index []int) {
	for i := range mc.Backends {
		if b := &mc.Backends[i]; b.Group == g && (!b.isIdle() || weights[b.ID] != 0) {
			group, index = append(group, b.onRing()), append(index, i)
		}
	}
	return group, index
}

// moveGroup creates the moves of one group. Ring points do not change until the
// moves are switched.
func (mc *memberChange) moveGroup(g foci.Group, c *Change, random io.Reader) error {
	for i := range mc.Moves {
		if m := &mc.Moves[i]; m.Group == g {
			return refuse(foci.Busy, mc.name(m.To), "data is still moving to this backend, and a group allows only one change at a time", "wait until foci layout show lists no moves of the group, or end them with foci backend cancel")
		}
	}
	before, index := mc.activeGroup(g, c.Weights)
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
		if !slices.Contains(c.Redraw, after[i].ID) {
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
