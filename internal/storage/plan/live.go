package plan

import (
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// liveCounter counts the live records of each segment as the plan changes. Three kinds of records are live: chunks,
// records at or above their object's base, and records that the version set refers to. A liveCounter is not safe for
// concurrent use.
type liveCounter struct {
	bySegment map[uint64]index.Live
	changed   []uint64 // segment numbers, possibly with duplicates
}

// add adds a record to its segment's live count.
func (l *liveCounter) add(at segment.Loc) {
	n := l.bySegment[at.Segment]
	n.Records++
	n.Bytes += at.Space()
	l.set(at.Segment, n)
}

// subtract subtracts a superseded or copied record from its segment's live count.
func (l *liveCounter) subtract(at segment.Loc) {
	n := l.bySegment[at.Segment]
	invariant.Check(n.Records > 0 && n.Bytes >= at.Space(), "a segment loses no more than lives in it")
	n.Records--
	n.Bytes -= at.Space()
	l.set(at.Segment, n)
}

func (l *liveCounter) set(segment uint64, n index.Live) {
	if n == (index.Live{}) {
		delete(l.bySegment, segment)
	} else {
		l.bySegment[segment] = n
	}
	if len(l.changed) == 0 || l.changed[len(l.changed)-1] != segment {
		l.changed = append(l.changed, segment)
	}
}

// write writes the index rows of the segments whose counts have changed since the last call, and
// appends those segments to dst.
func (l *liveCounter) write(rows *index.Rows, dst []index.SegmentLive) ([]index.SegmentLive, error) {
	slices.Sort(l.changed)
	l.changed = slices.Compact(l.changed)
	for _, n := range l.changed {
		dst = append(dst, index.SegmentLive{Segment: n, Live: l.bySegment[n]})
		if err := rows.SetLive(n, l.bySegment[n]); err != nil {
			return dst, err
		}
	}
	l.changed = l.changed[:0]
	return dst, nil
}

// WriteLive takes the live counts that have changed since the previous call. It adds those counts to rows, and
// appends them to dst.
func (p *Plan) WriteLive(rows *index.Rows, dst []index.SegmentLive) ([]index.SegmentLive, error) {
	return p.live.write(rows, dst)
}

// Live returns a copy of the live counts by segment.
func (p *Plan) Live() map[uint64]index.Live { return maps.Clone(p.live.bySegment) }

// gain adds a record that becomes live to the counts of its segment and its bucket, and lists its uploads. r is any
// record of the same object.
func (p *Plan) gain(rows *index.Rows, r *record.Record, at *index.Placed) {
	p.live.add(at.Loc)
	rows.CountForm(r.Name.Bucket, &at.Entry, 1)
	p.listUploads(rows, r, at)
}

// lose undoes [Plan.gain].
func (p *Plan) lose(rows *index.Rows, r *record.Record, at *index.Placed) {
	p.live.subtract(at.Loc)
	rows.CountForm(r.Name.Bucket, &at.Entry, -1)
	if at.Entry.Manifest && p.index.HasDetails() {
		rows.DeleteUploads(&r.ID, at.Entry.Version)
	}
}

// Move changes a transaction's location and form from those of the old argument to those of the moved argument.
// moved.Live must be set.
func (p *Plan) Move(rows *index.Rows, o *Object, rec *segment.Record, old *index.Placed, moved Record, t *index.Totals) error {
	r := &rec.Record
	p.describe(rows, rec, &o.sum)
	t.Bytes += uint64(moved.Entry.Length) - uint64(old.Entry.Length)
	if moved.Live {
		p.lose(rows, r, old)
		p.gain(rows, r, &moved.Placed)
	}
	o.entries = append(o.entries, moved)
	if o.first.Entry.Version == r.Version {
		o.first.Placed = moved.Placed
	}
	if o.sum.Total > 1 {
		if err := rows.SetVersion(&r.ID, &moved.Placed); err != nil {
			return err
		}
	}
	if o.sum.Sole && o.sum.Entry.Version == r.Version {
		o.sum.Placed = moved.Placed
		return p.setListed(rows, r, &o.sum)
	}
	if r.Version == o.sum.ReplicaState.Base && p.listsVersions(&o.sum) {
		rows.SetNameWithVersions(r.Name, &o.sum)
	}
	return nil
}

// Remove deletes the rows of a transaction below the object's base. target must be the result of
// [Plan.Find], with its Live field set.
func (p *Plan) Remove(rows *index.Rows, o *Object, r *record.Record, target Record, t *index.Totals) error {
	invariant.Check(r.Version.Less(o.sum.ReplicaState.Base) && o.sum.Total > 1, "only history is dropped")
	t.Records--
	t.Bytes -= uint64(r.Length)
	countDropped(rows, r.Name.Bucket, &target.Entry)
	p.forgetHeader(rows, r.Name, &target.Entry)
	if target.Live {
		if err := p.dropReferenced(rows, o, r, &target.Placed); err != nil {
			return err
		}
	}
	target.dropped, target.setsRow, target.row = true, target.Live && r.Op.IsFact(), versionset.Row{}
	o.entries = append(o.entries, target)
	if o.first.Entry.Version == r.Version {
		o.first = Record{}
	}
	if err := rows.DeleteVersion(&r.ID, r.Version); err != nil {
		return err
	}
	if o.sum.Total--; o.sum.Total == 1 { // a single transaction is stored in the object row only
		invariant.Check(o.sum.Sole, "an object's only record is its content")
		if err := rows.DeleteVersion(&r.ID, o.sum.Entry.Version); err != nil {
			return err
		}
	}
	if target.Live {
		return p.setVersions(rows, r, &o.sum)
	}
	return setObject(rows, r, &o.sum)
}
