package reads

import (
	"log/slog"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// damageReporter lists and logs the damaged records that reads meet, and asks for their repair.
type damageReporter struct {
	reader *reader.Reader
	list   *damage.List
	notify func()
	now    func() int64
	log    *slog.Logger
}

// report lists a record as damaged if its read error indicates damage, and returns true in that case. The caller must have
// called [reader.Reader.Enter].
func (d *damageReporter) report(id *foci.ID, v foci.Version, at segment.Loc, err error) bool {
	if !reader.ShowsDamage(err) {
		return false
	}
	d.add(*id, v, at, err)
	return true
}

func (d *damageReporter) add(id foci.ID, v foci.Version, at segment.Loc, cause error) {
	if !d.list.Report(damage.Record{Segment: at.Segment, Offset: at.Offset, End: at.End().Offset, ID: id, Version: v, Seen: d.now()}) {
		return
	}
	d.log.Error("found a damaged record; this replica cannot serve the record until it is repaired from another group",
		"object", nameOf(d.reader, &id), "id", id.Short(), "version", v, "segment", at.Segment, "offset", at.Offset, "err", cause)
	d.notify()
}

// Need says how much a record still matters to readers.
type Need uint8

// These are the values of Need, from the least to the most important.
const (
	Absent     Need = iota // Absent means that the index has no such record.
	Expired                // Expired means that compaction may drop the record, or that the record is a freed chunk.
	Superseded             // Superseded means that the record is history within the history limit, or that it only marks a deletion.
	Undecided              // Undecided means that the record becomes a noncurrent version if a Keep fact arrives.
	Live                   // Live means that the record is current content, a noncurrent version or a fact that applies.
)

// NeedOf returns the Need of a record and the record's location.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (a *API) NeedOf(id foci.ID, v foci.Version) (need Need, loc segment.Loc, err error) {
	if err := a.reader.Enter(); err != nil {
		return Live, loc, err
	}
	defer a.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		at, seen, found, err := a.reader.Locate(&id, v)
		if err != nil || !found {
			need, loc = Absent, segment.Loc{}
			return err
		}
		loc = at.Loc
		cutoff, err := a.expiredBelow(&id)
		if err == nil {
			need, err = a.needOf(&id, &seen.Row, &at, cutoff)
		}
		return err
	})
	return need, loc, err
}

// expiredBelow is like [history.Policy.ExpiredBelow]. If no intact header names the object's bucket, the history limit is
// unknown, and nothing has expired.
func (a *API) expiredBelow(id *foci.ID) (foci.Version, error) {
	cutoff, err := a.history.ExpiredBelow(id)
	if reader.ShowsDamage(err) {
		return foci.Version{}, nil
	}
	return cutoff, err
}

// needOf returns the need of a record. row is its object's row, and cutoff is the result of [API.expiredBelow].
func (a *API) needOf(id *foci.ID, row *index.Summary, at *index.Placed, cutoff foci.Version) (Need, error) {
	e := &at.Entry
	isCurrent := !e.Version.Less(row.ReplicaState.Base)
	switch {
	case isCurrent && (e.Op.IsTombstone() && !e.Op.IsFenced() || e.Op == record.OpChunk && e.Size == 0):
		return Superseded, nil
	case isCurrent:
		return Live, nil
	case e.Op == record.OpChunk:
		return Expired, nil
	case index.InVersionSet(e.Op):
		return a.needOfVersioned(id, row, at)
	case e.Op.Voids(), e.Op.IsFenced() && !row.ReplicaState.BaseOp.IsBallot(): // Compaction keeps the voids and the fencing tokens.
	case e.Version.Less(cutoff):
		return Expired, nil
	}
	return Superseded, nil
}

// needOfVersioned is [API.needOf] for a versioned record or a fact below the object's base.
func (a *API) needOfVersioned(id *foci.ID, row *index.Summary, at *index.Placed) (Need, error) {
	isKept, err := a.history.KeepsRecord(id, row, at, foci.Version{})
	if reader.ShowsDamage(err) { // Without the record's header, only the index can show that the record is not needed.
		var isDead bool
		isDead, err = a.isDeadRecord(id, row, at)
		isKept = !isDead
	}
	switch {
	case err != nil, isKept && at.Entry.Op.IsFact():
		return Live, err
	case !isKept:
		return Expired, nil
	case at.About.IsZero() || !row.Versions.Floor.Less(at.About):
		return Superseded, nil
	}
	version, err := a.reader.Index().SetRow(id, at.About)
	switch {
	case err != nil || version.At == at.Entry.Version:
		return Live, err
	case version.Erased || at.Entry.Version.Less(version.At):
		return Superseded, nil
	}
	return Undecided, nil
}
