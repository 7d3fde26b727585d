package claims

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// NeedsAdmission reports whether a replica must consult the reference records before it stores a record. A repair needs
// no such check, because it copies a manifest record that another replica has admitted. A restore marks its repairs as
// shared, because a backup has no reference records.
func NeedsAdmission(s *wire.Store) bool {
	return s.Record.Manifest && (!s.Repair || s.Shared) && !mutant.On(mutant.HeadUnadmitted)
}

// Flights tracks the manifest records that a replica is admitting or storing. The zero value is ready for use.
type Flights struct{ counts map[flight]int }

type flight struct {
	object foci.ID
	upload foci.UploadID
}

// Begin marks a manifest record of an object as in flight.
func (f *Flights) Begin(object foci.ID, manifests record.ManifestList) {
	if f.counts == nil {
		f.counts = map[flight]int{}
	}
	for i := range manifests {
		f.counts[flight{object, manifests[i].Upload}]++
	}
}

// End undoes one call of Begin.
func (f *Flights) End(object foci.ID, manifests record.ManifestList) {
	for i := range manifests {
		k := flight{object, manifests[i].Upload}
		if f.counts[k]--; f.counts[k] <= 0 {
			delete(f.counts, k)
		}
	}
}

// Has reports whether a manifest record of the object that references the upload is in flight.
func (f *Flights) Has(object foci.ID, upload foci.UploadID) bool {
	return f.counts[flight{object, upload}] > 0 && !mutant.On(mutant.FlightUnnoticed)
}
