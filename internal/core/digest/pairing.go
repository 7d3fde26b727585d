package digest

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Pairing compares two replicas' objects in the same ID range. Both lists must ascend by ID.
type Pairing struct {
	theirs          []wire.ObjectSum // theirs holds the other replica's objects that remain to be compared.
	ignoreLocalOnly bool             // ignoreLocalOnly means that an object is ignored if only the local replica has it.
	maxDiffs        int
	found           []foci.ID
}

// Pair starts a comparison with the other replica's objects. The maxDiffs argument is the maximum number
// of differences to find.
func Pair(theirs []wire.ObjectSum, maxDiffs int) *Pairing {
	return &Pairing{theirs: theirs, maxDiffs: maxDiffs}
}

// PairLacking is like [Pair], but has no limit and ignores an object if only the local replica has it.
func PairLacking(theirs []wire.ObjectSum) *Pairing {
	return &Pairing{theirs: theirs, ignoreLocalOnly: true, maxDiffs: len(theirs) + 1}
}

// Own compares the next local object. It returns false when the limit on differences is reached.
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
	return p.ignoreLocalOnly || p.differs(o.ID)
}

// End returns the objects that differ. Call it after passing all local objects to Own.
func (p *Pairing) End() []foci.ID {
	for _, o := range p.theirs {
		if !p.differs(o.ID) {
			break
		}
	}
	p.theirs = nil
	return p.found
}

// differs records a difference, and reports whether there is room for more.
func (p *Pairing) differs(id foci.ID) bool {
	if len(p.found) < p.maxDiffs {
		p.found = append(p.found, id)
	}
	return len(p.found) < p.maxDiffs
}
