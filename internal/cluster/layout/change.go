package layout

import (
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

// Change returns a layout in which the change has begun: the new moves are in
// their copy phase, and ownership is unchanged. It fails if an affected group
// already has moves or would be left without a backend. The random argument supplies new IDs
// and the positions of redrawn points.
//
// Backends of [Layout.UnusedGroups] are an exception: they can always be removed, and leave at once.
func (l *Layout) Change(c *Change, random io.Reader) (*Layout, error) {
	next := l.next()
	touched := make(map[foci.Group]bool)
	if err := next.add(c, random, touched); err != nil {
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
		touched[b.Group] = true
	}
	leaving, err := next.leaving(c, touched)
	if err != nil {
		return nil, err
	}
	if err := next.checkRedraw(c.Redraw, leaving, touched); err != nil {
		return nil, err
	}
	if len(touched) == 0 && len(c.AddNodes)+len(c.RemoveNodes) == 0 {
		return nil, refuse(foci.Invalid, "change", "the layout change is empty", "specify nodes or backends to add or remove, new weights, or backends to redraw")
	}
	if err := next.check(); err != nil {
		return nil, err
	}
	if err := next.removeFromUnusedGroups(leaving, touched); err != nil {
		return nil, err
	}
	for _, g := range slices.Sorted(maps.Keys(touched)) {
		if err := next.moveGroup(g, leaving, c.Redraw, random); err != nil {
			return nil, err
		}
	}
	return next.validated()
}

// add appends new nodes and backends.
func (l *Layout) add(c *Change, random io.Reader, touched map[foci.Group]bool) error {
	for _, n := range c.AddNodes {
		if n.ID.IsZero() {
			id, err := foci.NewUUID(random)
			if err != nil {
				return err
			}
			n.ID = id
		}
		n.Addrs = slices.Clone(n.Addrs)
		l.Nodes = append(l.Nodes, n)
	}
	for _, b := range c.AddBackends {
		if len(b.Points) > 0 || !b.Birth.IsZero() {
			return refuse(foci.Invalid, "new backend of node "+b.Node.String(), "the request sets the backend's points or birth (disk generation)", "omit both fields, because they are assigned automatically")
		}
		if slices.ContainsFunc(l.Nodes, func(n Node) bool { return n.ID == b.Node && n.Leaving }) {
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
		touched[b.Group] = true
		l.Backends = append(l.Backends, b)
	}
	return nil
}

// leaving returns the backends that a change removes.
func (l *Layout) leaving(c *Change, touched map[foci.Group]bool) (map[foci.BackendID]bool, error) {
	out := make(map[foci.BackendID]bool)
	for _, id := range c.Remove {
		if _, err := l.backend(id); err != nil {
			return nil, err
		}
		out[id] = true
	}
	for _, id := range c.RemoveNodes {
		i := slices.IndexFunc(l.Nodes, func(n Node) bool { return n.ID == id })
		if i < 0 {
			return nil, refuse(foci.NotFound, "node "+id.String(), "not in the layout", "foci layout show lists the nodes")
		}
		l.markLeaving(&l.Nodes[i])
		for j := range l.Backends {
			if l.Backends[j].Node == id {
				out[l.Backends[j].ID] = true
			}
		}
	}
	for i := range l.Backends {
		if b := &l.Backends[i]; out[b.ID] {
			touched[b.Group] = true
		}
	}
	return out, nil
}

func (l *Layout) checkRedraw(ids []foci.BackendID, leaving map[foci.BackendID]bool, touched map[foci.Group]bool) error {
	if len(ids) > MaxRedraw {
		return refuse(foci.TooLarge, "redraw", fmt.Sprintf("%d backends, want at most %d", len(ids), MaxRedraw), "redraw them in several changes")
	}
	for _, id := range ids {
		b, err := l.backend(id)
		if err != nil {
			return err
		}
		if leaving[id] {
			return refuse(foci.Invalid, l.name(id), "the change both removes and redraws this backend", "either remove the backend or redraw it")
		}
		touched[b.Group] = true
		alone := !slices.ContainsFunc(l.Backends, func(o Backend) bool { return o.Group == b.Group && o.ID != id && !leaving[o.ID] })
		if alone {
			return refuse(foci.Invalid, l.name(id), "the backend is the only one in its group, so redrawing its points has no effect", "add a backend to the group first")
		}
	}
	return nil
}

// moveGroup creates the moves of one group. Ring points do not change until the
// moves are switched.
func (l *Layout) moveGroup(g foci.Group, leaving map[foci.BackendID]bool, redraw []foci.BackendID, random io.Reader) error {
	for i := range l.Moves {
		if m := &l.Moves[i]; m.Group == g {
			return refuse(foci.Busy, l.name(m.To), "data is still moving to this backend, and a group allows only one change at a time", "wait until foci layout show lists no moves of the group, or end them with foci backend cancel")
		}
	}
	before, index := l.members(g)
	after, hasPoints := slices.Clone(before), false
	anyRemains := false
	for i := range after {
		hasPoints = hasPoints || len(after[i].Points) > 0
		if leaving[after[i].ID] {
			after[i].Weight = 0
		} else {
			anyRemains = true
		}
	}
	if !anyRemains {
		return l.refuseLastBackend(g, "first add another backend to the group with foci backend add")
	}
	if err := ring.Place(after, len(l.Backends)); err != nil {
		return err
	}
	if !hasPoints { // a new group: there is nothing to move
		l.setPoints(after, index)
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
		if err := ring.Redraw(after, i, len(l.Backends), binary.BigEndian.Uint64(where[:])); err != nil {
			return err
		}
	}
	for i := range after {
		if n := len(after[i].Points); n > foci.MaxPoints {
			return refuse(foci.TooLarge, l.name(after[i].ID), "the change would exceed the limit of ring points per backend", "redraw its points first")
		}
	}
	return l.addMoves(g, before, after)
}

// addMoves adds a move for each backend that gains a token range.
func (l *Layout) addMoves(g foci.Group, before, after []ring.Backend) error {
	changes, err := ring.Transfers(before, after)
	if err != nil {
		return err
	}
	tokenRanges := make([][]TokenRange, len(after))
	for _, h := range changes {
		tokenRanges[h.New] = append(tokenRanges[h.New], TokenRange{From: Point(h.From), End: Point(h.To), Owner: before[h.Old].ID})
	}
	for i := range after {
		if len(tokenRanges[i]) > 0 {
			l.Moves = append(l.Moves, Move{Group: g, To: after[i].ID, Began: l.Epoch, TokenRanges: tokenRanges[i]})
		}
	}
	return nil
}
