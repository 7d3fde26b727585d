package diskgen

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// SyncPoint is the latest known state of one generation of a backend.
type SyncPoint struct {
	Birth foci.Birth  `json:"birth,omitzero"`
	End   wire.LogPos `json:"end"`           // End is zero until the generation has been in quorum.
	Runs  wire.Runs   `json:"runs,omitzero"` // Runs lists the latest runs, starting with the run that wrote up to End. It is zero if that run is unknown.
	// Opening identifies the opening of the directory that may advance the sync point.
	Opening uint64 `json:"start"`
	New     bool   `json:"new,omitempty"` // New reports that the generation is not known to have been complete.
}

// Known is what an observer remembers about a backend.
type Known struct {
	SyncPoint
	// Former is the sync point of an earlier generation, whose directory may still return. It is zero if there is none.
	Former SyncPoint `json:"former,omitzero"`
}

// Memory holds the last known state of the cluster's backends.
type Memory map[foci.BackendID]Known

// Observe records another node's report about one of its backends, and reports whether the memory has changed. It also
// returns the sync points from other openings of the backend, which the reporting node must check against its log.
//
// Observe accepts another generation in only two cases. Either the layout names that generation, or the reported
// directory has been complete while the remembered directory never has.
func (m Memory) Observe(gen *wire.Generation, p *Place) (syncPoints []wire.Generation, changed bool) {
	return m.observe(gen, p, p.names(gen.Birth) || m[gen.Backend].New && !gen.New)
}

func (m Memory) observe(gen *wire.Generation, p *Place, maySucceed bool) (syncPoints []wire.Generation, changed bool) {
	before, isKnown := m[gen.Backend]
	k := before
	isFormer := k.Former != SyncPoint{} && k.Former.Birth == gen.Birth
	first := SyncPoint{Birth: gen.Birth, Opening: gen.Opening, New: gen.New}
	switch {
	case !isKnown:
		k.SyncPoint = first
	case k.Birth == gen.Birth:
	case !maySucceed && isFormer:
		return []wire.Generation{k.message(gen.Backend), k.Former.message(gen.Backend)}, false
	case !maySucceed:
		return []wire.Generation{k.message(gen.Backend)}, false
	case isFormer:
		k.SyncPoint, k.Former = k.Former, k.SyncPoint
	default:
		k.SyncPoint, k.Former = first, k.lastComplete(p)
	}
	if k.Opening == gen.Opening || k.End == gen.Verified {
		k.advance(gen)
	} else {
		syncPoints = append(syncPoints, k.message(gen.Backend))
	}
	m[gen.Backend] = k
	return syncPoints, k != before || !isKnown
}

// advance never moves a sync point back, because reports may arrive out of order.
func (k *SyncPoint) advance(gen *wire.Generation) {
	k.Opening, k.New = gen.Opening, k.New && gen.New
	if k.End.Before(gen.End) {
		k.End, k.Runs = gen.End, gen.Runs
	}
}

// lastComplete returns the sync point to keep when a third generation appears. Any number of wrong copies may be mounted before
// the right copy returns.
func (k Known) lastComplete(p *Place) SyncPoint {
	complete := p.Birth
	if p.AdmitsReturn {
		complete = p.Predecessor
	}
	switch {
	case k.Former == SyncPoint{}:
		return k.SyncPoint
	case !complete.IsZero() && k.Birth == complete:
		return k.SyncPoint
	case !complete.IsZero() && k.Former.Birth == complete, k.New:
		return k.Former
	}
	return k.SyncPoint
}

func (k SyncPoint) message(id foci.BackendID) wire.Generation {
	return wire.Generation{Backend: id, Birth: k.Birth, Opening: k.Opening, End: k.End, Runs: k.Runs}
}
