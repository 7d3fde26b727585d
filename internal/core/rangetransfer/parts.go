package rangetransfer

import (
	"time"

	"github.com/foci-store/foci/internal/core/ring"
)

// A pull takes as many parts that it ends soon: when a node is killed, what it had pulled of an
// unfinished one is compared again. But each pull costs some round trips.
const (
	quickPull = 250 * time.Millisecond // a pull that took less: the next one takes twice as many parts
	slowPull  = time.Second            // more: half as many
)

// cut cuts pieces into some more parts: about so many in all, of equal size, if there are
// fewer pieces.
func cut(pieces []ring.Piece, parts int) (all []ring.Piece) {
	if parts <= 1 {
		return pieces
	}
	unit := uint64(0) // prefixes in a part
	for i := range pieces {
		for _, a := range pieces[i].Arcs {
			unit += (a.Last-a.First)/uint64(parts) + 1
		}
	}
	for i := range pieces {
		all = append(all, cutPiece(&pieces[i], unit)...)
	}
	return all
}

func cutPiece(p *ring.Piece, unit uint64) (parts []ring.Piece) {
	part, room := ring.Piece{Owners: p.Owners}, unit
	add := func(a ring.Arc) {
		part.Arcs = append(part.Arcs, a)
		if room -= a.Last - a.First + 1; room == 0 {
			parts = append(parts, part)
			part, room = ring.Piece{Owners: p.Owners}, unit
		}
	}
	for _, a := range p.Arcs {
		for a.Last-a.First >= room {
			next := a.First + room
			add(ring.Arc{First: a.First, Last: next - 1})
			a.First = next
		}
		add(a)
	}
	if len(part.Arcs) > 0 {
		parts = append(parts, part)
	}
	return parts
}

// adapt decides how many parts the next pull takes.
func (m *Machine) adapt(took time.Duration, err error) {
	switch {
	case err != nil || took > slowPull:
		m.grasp = max(1, m.grasp/2)
	case took < quickPull:
		m.grasp = min(2*m.grasp, len(m.pieces))
	}
}
