package claims

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// NeedsAdmission reports whether a replica must consult the reference records before it stores a
// record. A repair copies a head that another replica has admitted. A restore marks its repairs as
// shared, because a backup has no reference records.
func NeedsAdmission(s *wire.Store) bool {
	return s.Record.Manifest && (!s.Repair || s.Shared) && !mutant.On(mutant.HeadUnadmitted)
}

// Flights tracks the heads that a replica is admitting or storing. The zero value is ready for use.
type Flights struct{ counts map[flight]int }

type flight struct {
	object foci.ID
	upload foci.UploadID
}

// Begin marks a head of an object as in flight.
func (f *Flights) Begin(object foci.ID, head record.Head) {
	if f.counts == nil {
		f.counts = map[flight]int{}
	}
	for i := range head {
		f.counts[flight{object, head[i].Upload}]++
	}
}

// End removes the mark of one call of Begin.
func (f *Flights) End(object foci.ID, head record.Head) {
	for i := range head {
		k := flight{object, head[i].Upload}
		if f.counts[k]--; f.counts[k] <= 0 {
			delete(f.counts, k)
		}
	}
}

// Has reports whether a head of the object that references the upload is in flight.
func (f *Flights) Has(object foci.ID, upload foci.UploadID) bool {
	return f.counts[flight{object, upload}] > 0 && !mutant.On(mutant.FlightUnnoticed)
}
