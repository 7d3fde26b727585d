package diskgen

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Known is the latest valid disk generation and log position of a backend.
type Known struct {
	Birth foci.Birth       `json:"birth,omitzero"`
	End   wire.LogPos      `json:"end"`
	Start foci.Incarnation `json:"start"`         // Start is the reporting node's incarnation at the time of the report.
	New   bool             `json:"new,omitempty"` // the backend is not known to have joined a quorum
}

// Memory holds the last known state of the cluster's backends.
type Memory map[foci.BackendID]Known

// Observe records a node's report about one of its backends, and reports whether the memory
// changed. If the report contradicts the remembered state, the directory was lost: Observe
// keeps the remembered state and returns it.
//
// replacement is the generation that the layout records as the replacement of a lost directory, or
// zero. That generation supersedes all earlier ones. Any other change of generation is accepted only
// if the remembered directory never joined a quorum and the reported directory did.
func (m Memory) Observe(start foci.Incarnation, gen *wire.Generation, replacement foci.Birth) (contradicts *wire.Generation, changed bool) {
	k, known := m[gen.Backend]
	next := Known{Birth: gen.Birth, End: gen.End, Start: start, New: gen.New}
	switch {
	case !known, k.Birth != gen.Birth && (k.New && !gen.New || !replacement.IsZero() && gen.Birth == replacement):
	case k.Birth != gen.Birth, k.Start != start && gen.Began.Before(k.End):
		return &wire.Generation{Backend: gen.Backend, Birth: k.Birth, End: k.End}, false
	default: // messages may arrive out of order
		next.New = k.New && gen.New
		if next.End.Before(k.End) {
			next.End = k.End
		}
	}
	m[gen.Backend] = next
	return nil, next != k || !known
}

// ObserveOwn is like [Memory.Observe] for a backend of this node. The opening argument differs for each time that the
// directory is opened.
//
// ObserveOwn finds only older copies of the remembered generation. It accepts any other generation, because the memory
// may itself come from a backup of the node's directory.
func (m Memory) ObserveOwn(opening foci.Incarnation, gen *wire.Generation) (contradicts *wire.Generation, changed bool) {
	if m[gen.Backend].Birth != gen.Birth {
		delete(m, gen.Backend)
	}
	return m.Observe(opening, gen, foci.Birth{})
}
