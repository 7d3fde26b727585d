package reader

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
)

// SortedLookup looks up objects in ascending id order in one index snapshot.
type SortedLookup struct {
	rows  *index.Ascending
	batch uint64 // number of a batch that the snapshot includes; see CachedRow
}

// SortedLookup takes a snapshot of the index. The caller must close the result.
func (rd *Reader) SortedLookup() (*SortedLookup, error) {
	batch := rd.visible.batch.Load()
	rows, err := rd.index.Ascending()
	return &SortedLookup{rows, batch}, err
}

// LookupRow is like [Reader.LookupRow] but reads the snapshot.
func (o *SortedLookup) LookupRow(id *foci.ID) (s CachedRow, err error) {
	s.Row, _, err = o.rows.Object(id)
	s.Batch, s.Known = o.batch, err == nil
	return s, err
}

// Locate is like [Reader.Locate] but reads the snapshot.
func (o *SortedLookup) Locate(id *foci.ID, v foci.Version) (p index.Placed, seen CachedRow, found bool, err error) {
	if seen, err = o.LookupRow(id); err == nil {
		p, found, err = o.PlaceIn(&seen.Row, id, v)
	}
	return p, seen, found, err
}

// PlaceIn is like [SortedLookup.Locate] for a caller that already has the object's row s.
func (o *SortedLookup) PlaceIn(s *index.Summary, id *foci.ID, v foci.Version) (p index.Placed, found bool, err error) {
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
func (o *SortedLookup) Versions(id *foci.ID, from foci.Version, yield func(index.Placed) bool) error {
	return o.rows.Versions(id, from, yield)
}

// Close releases the snapshot.
func (o *SortedLookup) Close() error { return o.rows.Close() }
