package history

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// KeepsVersioned reports whether compaction must keep a versioned record or a fact at the time now.
// s is the row of the record's object. The record's metadata may be cut off as by [record.Standing].
func (hp *Policy) KeepsVersioned(r *record.Record, s *index.Summary, now int64) (bool, error) {
	if r.Version == s.Versions.Last { // Prepare needs the newest versioned record even below an unversioned base
		return true, nil
	}
	log := &logView{hp.reader, &r.ID, s}
	need, err := hp.classify(r, log)
	if err != nil || need != versionset.Superseded {
		return need != versionset.Dead, err
	}
	replaced, err := log.replacedAt(r)
	return replaced > hp.expiredUntil(r.Name.Bucket, now), err
}

// classify decides whether a versioned record or a fact is still needed.
func (hp *Policy) classify(r *record.Record, log *logView) (versionset.Need, error) {
	if hp.opts.Buckets().IsLocked(r.Name.Bucket) {
		return versionset.ClassifyLocked(r, log)
	}
	return versionset.Classify(r, log)
}

// logView implements [versionset.View] with the index. The set rows that it reads may be newer than its summary of the
// version set. That is safe, because facts never become false.
type logView struct {
	reader *reader.Reader
	id     *foci.ID
	sum    *index.Summary
}

// Base implements [versionset.View].
func (l *logView) Base() foci.Version { return l.sum.ReplicaState.Base }

// Floor implements [versionset.View].
func (l *logView) Floor() foci.Version { return l.sum.Versions.Floor }

// Row implements [versionset.View].
func (l *logView) Row(v foci.Version) (versionset.Row, error) {
	return l.reader.Index().SetRow(l.id, v)
}

// maxLookahead bounds the search for the record that follows another record.
const maxLookahead = 1 << 10

// following calls yield for at most maxLookahead records above v, until yield returns false.
func (l *logView) following(v foci.Version, yield func(*index.Placed) bool) error {
	n := 0
	return l.reader.Index().Versions(l.id, v.Next(), func(at index.Placed) bool {
		n++
		return yield(&at) && n < maxLookahead
	})
}

// Next implements [versionset.View]. It also returns nil if the next record is unreadable or beyond
// maxLookahead. [versionset.Classify] then keeps the record with version v.
func (l *logView) Next(v foci.Version) (next *record.Record, err error) {
	failed := l.following(v, func(at *index.Placed) bool {
		if !at.Entry.Op.IsVersioned() {
			return true
		}
		if at.Entry.IsHeaderless() { // The entry's empty lineage would wrongly imply that version v lost to another ballot.
			return false
		}
		var r *record.Record
		var h record.VersionHeader
		if r, err = l.reader.IndexedHeader(l.id, at.Loc); err == nil {
			h, err = record.VersionHeaderOf(r.Meta)
		}
		if err == nil && !h.Imported {
			next = r
		}
		return err == nil && h.Imported
	})
	if foci.KindOf(err) == foci.Corrupt || errors.Is(err, segment.ErrRemoved) {
		err = nil
	}
	return next, errors.Join(failed, err)
}

// replacedAt returns the time at which readers stopped finding a superseded record. That time is the later of two
// times: that of the next base, and that of the record that now holds the same version.
func (l *logView) replacedAt(r *record.Record) (int64, error) {
	replaced := l.Base().Time
	err := l.following(r.Version, func(at *index.Placed) bool {
		if at.Entry.Op.IsBase() {
			replaced = at.Entry.Version.Time
		}
		return !at.Entry.Op.IsBase()
	})
	if err != nil {
		return replaced, err
	}
	row, err := l.Row(index.Place(r, segment.Loc{}).About)
	return max(replaced, row.At.Time), err
}

// Scan limits a scan of an object's unversioned history, which precedes the versioned records. The scan stops once it
// has seen more versioned records than any history limit keeps. Its cost therefore does not grow with the number of
// versions. Stopping early is safe, because the limit then keeps more history.
type Scan struct{ passed int }

// Continues counts an entry and reports whether the scan must go on.
func (h *Scan) Continues(e *record.Entry) bool {
	if index.InVersionSet(e.Op) {
		h.passed++
	}
	return h.passed <= 2*(compaction.MaxVersions+1) // each version also has a fact
}

// KeepsRecord reports whether compaction must keep a record at this moment. cutoff is the version
// below which the object's unversioned history may be dropped.
func (hp *Policy) KeepsRecord(id *foci.ID, s *index.Summary, at *index.Placed, cutoff foci.Version) (bool, error) {
	if !index.InVersionSet(at.Entry.Op) {
		return !at.Entry.Version.Less(cutoff), nil
	}
	r, err := hp.reader.IndexedHeader(id, at.Loc)
	if err != nil {
		return true, err
	}
	return hp.KeepsVersioned(r, s, hp.opts.Now())
}
