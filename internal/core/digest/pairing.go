package digest

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Pairing compares two replicas' objects in the same ID range. Both lists must ascend by ID.
type Pairing struct {
	theirs []wire.ObjectSum // the rest
	lacks  bool             // what only this replica has does not count
	most   int
	found  []foci.ID
}

// Pair starts a comparison with the other replica's objects. It finds at most most differences.
func Pair(theirs []wire.ObjectSum, most int) *Pairing { return &Pairing{theirs: theirs, most: most} }

// PairLacking finds only objects of which the other replica may have something that this
// one lacks.
func PairLacking(theirs []wire.ObjectSum) *Pairing {
	return &Pairing{theirs: theirs, lacks: true, most: len(theirs) + 1}
}

// Own takes the next object of this replica. It reports false when enough was found.
func (p *Pairing) Own(o *wire.ObjectSum) bool {
	for len(p.theirs) > 0 && bytes.Compare(p.theirs[0].ID[:], o.ID[:]) < 0 {
		if !p.differs(p.theirs[0].ID) {
			return false
		}
		p.theirs = p.theirs[1:]
	}
	if len(p.theirs) > 0 && p.theirs[0].ID == o.ID {
		same := p.theirs[0].Sum == o.Sum
		p.theirs = p.theirs[1:]
		return same || p.differs(o.ID)
	}
	return p.lacks || p.differs(o.ID)
}

// End returns the objects that differ, once all own ones were taken.
func (p *Pairing) End() []foci.ID {
	for _, o := range p.theirs {
		if !p.differs(o.ID) {
			break
		}
	}
	p.theirs = nil
	return p.found
}

// differs notes an object, and reports whether there is room for more.
func (p *Pairing) differs(id foci.ID) bool {
	if len(p.found) < p.most {
		p.found = append(p.found, id)
	}
	return len(p.found) < p.most
}
