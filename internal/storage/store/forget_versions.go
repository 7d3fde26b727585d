package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// maxErasedRecords is the number of records above which Forget deletes an object's versions in steps.
// Erasing an object takes one batch, whose memory grows with the number of records.
const maxErasedRecords = 1024

// shrink calls [forgetRun.dropVersions], and returns the object's expected row. The later erase of the object succeeds
// only if the object still has that row. r is any record of the object, and s is the object's row.
func (f *forgetRun) shrink(r *record.Record, s *index.Summary) (reader.CachedRow, error) {
	if err := f.dropVersions(r, s); err != nil {
		return reader.CachedRow{}, err
	}
	_, now, err := f.ranges.reader.AnyRecord(&r.ID)
	if now.Row.ReplicaState != s.ReplicaState { // the object has received a record, so the erase must fail
		return reader.CachedRow{Row: *s}, err
	}
	return now, err
}

// dropVersions deletes the rows of an object's older versioned records and facts, oldest first. If
// Forget is interrupted, the backend looks like a replica that has missed those records.
func (f *forgetRun) dropVersions(r *record.Record, s *index.Summary) error {
	for from := (foci.Version{}); ; {
		places, err := f.ranges.droppableVersions(&r.ID, s, from)
		if err != nil || len(places) == 0 {
			return err
		}
		drops := make([]commit.Item, len(places))
		for i, at := range places {
			rec := &segment.Record{Kind: segment.Object}
			rec.ID, rec.Name, rec.Entry = r.ID, r.Name, at.Entry
			drops[i] = commit.Item{Rec: rec, From: at.Loc, Drop: true, Reserved: true}
		}
		if err := commit.All(f.send, drops...); err != nil {
			return err
		}
		f.afterStep(0)
		from = places[len(places)-1].Entry.Version.Next()
	}
}

// droppableVersions returns the next versioned records and facts below the base, starting at the given
// version. It leaves out the two records that the object's row names: the newest versioned record and
// the erasure that sets the floor.
func (r *Ranges) droppableVersions(id *foci.ID, s *index.Summary, from foci.Version) (places []index.Placed, err error) {
	if err := r.reader.Enter(); err != nil {
		return nil, err
	}
	defer r.reader.Leave()
	floor := index.FloorFact(s.Versions.Floor)
	err = r.reader.Index().Versions(id, from, func(at index.Placed) bool {
		v := at.Entry.Version
		if !v.Less(s.ReplicaState.Base) {
			return false
		}
		if index.InVersionSet(at.Entry.Op) && v != s.Versions.Last && v != floor {
			places = append(places, at)
		}
		return len(places) < forgetStep
	})
	return places, err
}
