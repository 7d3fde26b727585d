package layout

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci"
)

// next is a copy under the next epoch.
func (l *Layout) next() *Layout {
	c := l.Clone()
	c.Epoch++
	return c
}

func (l *Layout) valid() (*Layout, error) {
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

// name is a backend for people: its ID and its node.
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
	return nil, refuse(foci.NotFound, l.name(to), "nothing moves to it", "foci layout show lists the moves")
}

// dropLeavers removes the backends that own nothing, take over nothing and are no longer
// asked for what they had.
func (l *Layout) dropLeavers() {
	needed := make(map[foci.BackendID]bool)
	for i := range l.Moves {
		needed[l.Moves[i].To] = true
		for _, a := range l.Moves[i].Arcs {
			needed[a.Owner] = true
		}
	}
	l.Backends = slices.DeleteFunc(l.Backends, func(b Backend) bool { return len(b.Points) == 0 && !needed[b.ID] })
}

// leave marks a node that is to go. Another one takes its place as a keeper; without one,
// the number of keepers stays odd.
func (l *Layout) leave(n *Node) {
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

// DropNodes removes the nodes that leave and have no backend any more. Without one, it
// is refused.
func (l *Layout) DropNodes() (*Layout, error) {
	next := l.next()
	next.Nodes = slices.DeleteFunc(next.Nodes, func(n Node) bool {
		return n.Leaving && !slices.ContainsFunc(next.Backends, func(b Backend) bool { return b.Node == n.ID })
	})
	if len(next.Nodes) == len(l.Nodes) {
		return nil, refuse(foci.Invalid, "layout", "no node is to leave it now", "foci node remove lets one leave")
	}
	return next.valid()
}
