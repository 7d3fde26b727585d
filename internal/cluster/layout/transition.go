package layout

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci"
)

// next returns a copy of the layout with the next epoch.
func (l *Layout) next() *Layout {
	c := l.Clone()
	c.Epoch++
	return c
}

// validated completes and validates a layout that is not in use yet.
func (l *Layout) validated() (*Layout, error) {
	l.advanceRegroup()
	l.advanceErasure()
	if err := l.Validate(); err != nil {
		return nil, err
	}
	return l, nil
}

func refuse(k foci.Kind, where, msg, fix string) error {
	return &foci.Error{Kind: k, Where: where, Msg: msg, Fix: fix}
}

func compareIDs(a, b foci.BackendID) int { return bytes.Compare(a[:], b[:]) }

func (l *Layout) backend(id foci.BackendID) (*Backend, error) {
	for i := range l.Backends {
		if l.Backends[i].ID == id {
			return &l.Backends[i], nil
		}
	}
	return nil, refuse(foci.NotFound, "backend "+id.String(), "not in the layout", "foci layout show lists the backends")
}

// name describes a backend for error messages by its ID and node name.
func (l *Layout) name(id foci.BackendID) string {
	s := "backend " + id.String()
	if b, err := l.backend(id); err == nil {
		for i := range l.Nodes {
			if l.Nodes[i].ID == b.Node {
				return s + " of node " + l.Nodes[i].Name
			}
		}
	}
	return s
}

func (l *Layout) moveTo(to foci.BackendID) (*Move, error) {
	for i := range l.Moves {
		if l.Moves[i].To == to {
			return &l.Moves[i], nil
		}
	}
	return nil, refuse(foci.NotFound, l.name(to), "no data is moving to this backend", "foci layout show lists the moves")
}

// dropUnusedBackends removes backends that have no ring points and are neither the
// source nor the target of a move.
func (l *Layout) dropUnusedBackends() {
	needed := make(map[foci.BackendID]bool)
	for i := range l.Moves {
		needed[l.Moves[i].To] = true
		for _, a := range l.Moves[i].TokenRanges {
			needed[a.Owner] = true
		}
	}
	l.Backends = slices.DeleteFunc(l.Backends, func(b Backend) bool { return len(b.Points) == 0 && !needed[b.ID] })
}

// markLeaving marks a node as leaving. If the node is a keeper, another node replaces
// it. If there is no replacement, the keeper list shrinks to an odd length.
func (l *Layout) markLeaving(n *Node) {
	n.Leaving = true
	i := slices.Index(l.Keepers, n.ID)
	if i < 0 {
		return
	}
	for _, id := range l.candidates(len(l.Nodes)) {
		if !slices.Contains(l.Keepers, id) {
			l.Keepers[i] = id
			return
		}
	}
	l.Keepers = slices.Delete(l.Keepers, i, i+1)
	if n := len(l.Keepers); n > 0 && n%2 == 0 {
		l.Keepers = l.Keepers[:n-1]
	}
}

// DropNodes removes leaving nodes that have no backends. It fails if there is no such node.
func (l *Layout) DropNodes() (*Layout, error) {
	next := l.next()
	next.Nodes = slices.DeleteFunc(next.Nodes, func(n Node) bool {
		return n.Leaving && !slices.ContainsFunc(next.Backends, func(b Backend) bool { return b.Node == n.ID })
	})
	if len(next.Nodes) == len(l.Nodes) {
		return nil, refuse(foci.Invalid, "layout", "no node is waiting to leave", "use foci node remove to remove a node")
	}
	return next.validated()
}
