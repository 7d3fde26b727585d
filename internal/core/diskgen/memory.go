package diskgen

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Known is the latest life of a backend that counts.
type Known struct {
	Birth foci.Birth       `json:"birth,omitzero"`
	End   wire.LogPos      `json:"end"`
	Start foci.Incarnation `json:"start"`         // of the node that told it, at that time
	New   bool             `json:"new,omitempty"` // as far as is known it has not voted
}

// Memory is what a node remembers of the backends of other nodes.
type Memory map[foci.BackendID]Known

// Observe takes what a node tells of one of its backends. If a life is known that
// contradicts, Observe returns it and keeps it: what is told is a lost directory. The
// birth placed is that which has taken the place of a lost one in the layout, or zero;
// it makes the lives before it void. A new directory makes none void, and is forgotten for
// one that has voted. Observe also reports whether the memory has changed.
func (m Memory) Observe(start foci.Incarnation, l *wire.Life, placed foci.Birth) (contradicts *wire.Life, changed bool) {
	k, known := m[l.Backend]
	next := Known{Birth: l.Birth, End: l.End, Start: start, New: l.New}
	switch {
	case !known, k.Birth != l.Birth && (k.New && !l.New || !placed.IsZero() && l.Birth == placed):
	case k.Birth != l.Birth, k.Start != start && l.Began.Before(k.End):
		return &wire.Life{Backend: l.Backend, Birth: k.Birth, End: k.End}, false
	default: // messages may overtake each other
		next.New = k.New && l.New
		if next.End.Before(k.End) {
			next.End = k.End
		}
	}
	m[l.Backend] = next
	return nil, next != k || !known
}
