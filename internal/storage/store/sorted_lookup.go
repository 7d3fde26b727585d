package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// sortedLookup looks up objects in ascending id order in one index snapshot.
type sortedLookup struct {
	rows  *index.Ascending
	batch uint64 // number of a batch that the snapshot includes; see cachedRow
}

// sortedLookup takes a snapshot of the index. The caller must close the result.
func (rd *reader) sortedLookup() (*sortedLookup, error) {
	batch := rd.visible.batch.Load()
	rows, err := rd.index.Ascending()
	return &sortedLookup{rows, batch}, err
}

// lookupRow is like [reader.lookupRow] but reads the snapshot.
func (o *sortedLookup) lookupRow(id *foci.ID) (s cachedRow, err error) {
	s.sum, _, err = o.rows.Object(id)
	s.batch, s.known = o.batch, err == nil
	return s, err
}

// locate is like [reader.locate] but reads the snapshot.
func (o *sortedLookup) locate(id *foci.ID, v foci.Version) (p index.Placed, seen cachedRow, found bool, err error) {
	if seen, err = o.lookupRow(id); err == nil {
		p, found, err = o.placeIn(&seen.sum, id, v)
	}
	return p, seen, found, err
}

// placeIn is like [sortedLookup.locate] for a caller that already has the object's row s.
func (o *sortedLookup) placeIn(s *index.Summary, id *foci.ID, v foci.Version) (p index.Placed, found bool, err error) {
	if p, found, sure := placeIn(s, v); sure {
		return p, found, nil
	}
	err = o.rows.Versions(id, v, func(at index.Placed) bool {
		p, found = at, at.Entry.Version == v
		return false
	})
	return p, found, err
}

// Versions is like [index.Index.Versions] but reads the snapshot.
func (o *sortedLookup) Versions(id *foci.ID, from foci.Version, yield func(index.Placed) bool) error {
	return o.rows.Versions(id, from, yield)
}

// Close releases the snapshot.
func (o *sortedLookup) Close() error { return o.rows.Close() }
