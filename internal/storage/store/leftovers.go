package store

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/storage/changelog"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/jsonsum"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	// LeftoverStep limits the objects with leftover records in one step of a [LeftoverScan]. Each such object may cost
	// a seek.
	LeftoverStep = 256
	// spareErasures is a margin: the scan skips an object that has at most one erasure per version plus spareErasures
	// more. The headers of the versions need about that many erasures, so reading those headers would find nothing to
	// destroy.
	spareErasures = 2
	erasureBytes  = 128 // erasureBytes is the size of an erasure in the log, with a name of 40 bytes.
	maxAgedBytes  = 1 << 10
)

// Leftovers is the result of one step of a [LeftoverScan].
type Leftovers struct {
	Chunks   []record.Record // Chunks holds the headers of emptied chunks.
	Erasures []Erasures
}

// Erasures lists erased version IDs of one object that no local record mentions.
type Erasures struct {
	Name foci.Name
	IDs  []foci.Version
}

// agedNote is the content of [datadir.AgedFile]. An emptied chunk or an erasure has the version of the deleted data, so
// its version does not show when the data was deleted. Only its position in the log shows that.
type agedNote struct {
	Time int64       `json:"time"`
	End  segment.Pos `json:"end"`
	// Bytes is the scan's count for [Stats.LeftoverBytes].
	Bytes uint64 `json:"bytes"`
	jsonsum.Field
}

// LeftoverScan finds the records that remain of deleted data, and counts the index rows that wait for compaction. It reads the
// index in order, and reads the log only for leftover records. It is not safe for concurrent use.
type LeftoverScan struct {
	garbage               *Garbage
	maxTime, maxChunkTime int64
	aged                  segment.Pos // The records that arrived before this position are old enough.
	next                  agedNote    // next describes this scan.
	after                 foci.ID
	done, isPending       bool // isPending reports that a later scan will find work, even if the log does not change.
	waiting               map[uint64]compaction.Waiting
	countBefore           int64  // countBefore is the value of [Garbage.leftoverBytes] when the scan began.
	destroyable           uint64 // destroyable counts the old tombstones and erasures.
}

// BeginLeftovers begins a scan for the leftover records that are at least as old as the grace period. The upload of an
// emptied chunk must also be older than uploadAge. The result is nil if the last scan began less than a grace period
// ago. It is also nil if the caller has handled all leftovers of an earlier scan, and nothing has changed since then.
func (g *Garbage) BeginLeftovers(grace, uploadAge time.Duration) *LeftoverScan {
	end, ok := g.dir.VisibleEnd()
	if !ok {
		end, _ = g.reader.Visible().Intact()
	}
	if !g.compaction.HasStarted() || end == g.settled {
		return nil
	}
	now := g.opts.Now()
	var last agedNote
	if text, err := vfs.ReadFile(g.opts.FS, g.agedPath(), maxAgedBytes); err != nil || jsonsum.Decode(text, &last) != nil || last.Time > now {
		last = agedNote{}
	}
	if !g.isCounted {
		g.isCounted = true
		g.leftoverBytes.Add(int64(last.Bytes))
	}
	if now-last.Time < int64(grace) {
		return nil
	}
	return &LeftoverScan{
		garbage: g, maxTime: now - int64(grace), maxChunkTime: now - int64(uploadAge), aged: last.End, next: agedNote{Time: now, End: end},
		waiting: map[uint64]compaction.Waiting{}, countBefore: g.leftoverBytes.Load(),
	}
}

func (g *Garbage) agedPath() string { return g.opts.FS.PathJoin(g.opts.Dir, datadir.AgedFile) }

// Done reports whether the scan is complete.
func (s *LeftoverScan) Done() bool { return s.done }

// Finish asks the compactor to rewrite each segment whose compaction would free many index rows. isComplete reports
// that the caller has handled all leftovers that the scan found.
func (s *LeftoverScan) Finish(isComplete bool) {
	g := s.garbage
	for _, number := range g.compaction.Originals().Segments() {
		s.note(number, compaction.Waiting{Held: s.destroyable})
	}
	// The records of the last grace period may have created leftovers on other backends, such as the lock record of an
	// erased version.
	if isComplete && !s.isPending && s.aged == s.next.End {
		g.settled = s.next.End
	}
	s.next.Bytes = uint64(max(0, g.leftoverBytes.Add(int64(s.next.Bytes)-s.countBefore)))
	_ = g.withCompactor(func() error { // If this write fails, the newer records are merely collected later.
		return vfs.WriteFile(g.opts.FS, g.agedPath(), jsonsum.Encode(&s.next))
	})
	g.compaction.Tidy(s.waiting)
}

func (s *LeftoverScan) note(number uint64, more compaction.Waiting) {
	w := s.waiting[number]
	s.waiting[number] = compaction.Waiting{Dead: w.Dead + more.Dead, Held: w.Held + more.Held}
}

// Next scans a limited number of objects.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (s *LeftoverScan) Next() (found Leftovers, err error) {
	rd := s.garbage.reader
	if err := rd.Enter(); err != nil {
		return found, err
	}
	defer rd.Leave()
	_, last := wholeRing[0].IDs()
	from, rows, examined := s.after, 0, 0
	s.after = last
	failed := rd.Index().Objects(from, last, func(id foci.ID, o *index.Summary) bool {
		if id == from {
			return true
		}
		var hasRead bool
		if hasRead, err = s.examine(&id, o, &found); hasRead {
			examined++
		}
		rows += int(min(o.Total, gcStep))
		if rows >= gcStep || examined == LeftoverStep {
			s.after = id
		}
		return err == nil && s.after == last
	})
	s.done = s.after == last
	return found, cmp.Or(failed, err)
}

// examine adds the leftover records of an object to found, and reports whether it may have read the log.
func (s *LeftoverScan) examine(id *foci.ID, o *index.Summary, found *Leftovers) (hasRead bool, err error) {
	if index.HasUnneeded(o) {
		if err := s.countUnneeded(id, o); err != nil {
			return false, err
		}
	}
	if base := &o.ReplicaState; o.Sole && (base.BaseOp.IsTombstone() && base.BaseOp != record.OpMarker || base.BaseOp == record.OpChunk && base.Size == 0) {
		s.next.Bytes += o.Loc.Space()
	}
	s.next.Bytes += o.Versions.Erased * erasureBytes
	switch base := &o.ReplicaState; {
	case index.OnlyEmptied(o) && base.Base.Time > s.maxChunkTime:
		s.isPending = true
	case index.OnlyEmptied(o):
		s.examineChunk(id, o, found)
		return true, nil
	case index.OnlyTombstone(o):
		s.destroyable++
		replaced, err := s.garbage.replacedIn(id)
		for _, number := range replaced {
			s.note(number, compaction.Waiting{Held: 1})
		}
		return false, err
	case base.BaseOp != record.OpEmpty && o.Versions.Erased > o.Versions.Kept+spareErasures:
		return true, s.examineErasures(id, found)
	}
	return false, nil
}

// countUnneeded counts an object's older records that are neither versions nor facts that apply.
func (s *LeftoverScan) countUnneeded(id *foci.ID, o *index.Summary) (err error) {
	x := s.garbage.reader.Index()
	failed := x.Versions(id, foci.Version{}, func(at index.Placed) bool {
		if !at.Entry.Version.Less(o.ReplicaState.Base) {
			return false
		}
		var row versionset.Row
		if !at.About.IsZero() {
			row, err = x.SetRow(id, at.About)
		}
		isNeeded := row.At == at.Entry.Version
		if at.Entry.Op.IsFact() {
			isNeeded = !index.IsDead(&at, o.Versions.Floor, row)
		}
		if !isNeeded {
			s.note(at.Loc.Segment, compaction.Waiting{Dead: 1})
		}
		return err == nil
	})
	return cmp.Or(failed, err)
}

// isAged reports whether a record arrived at least a grace period ago. Readers of the change feed have had that long to see it.
func (s *LeftoverScan) isAged(id *foci.ID, v foci.Version) bool {
	arrival, found, err := changelog.ArrivalOf(s.garbage.reader, id, v, s.aged)
	isAged := found && err == nil && arrival.Less(s.aged)
	s.isPending = s.isPending || !isAged
	return isAged
}

func (s *LeftoverScan) examineChunk(id *foci.ID, o *index.Summary, found *Leftovers) {
	s.destroyable++
	if !s.isAged(id, o.ReplicaState.Base) {
		return
	}
	if r, err := s.garbage.reader.IndexedHeader(id, o.Loc); err == nil {
		found.Chunks = append(found.Chunks, *r)
	} else {
		s.isPending = true // The record has moved, or waits for its repair.
	}
}

func (s *LeftoverScan) examineErasures(id *foci.ID, found *Leftovers) error {
	e, err := s.garbage.erasuresOf(id)
	s.destroyable += uint64(len(e.spent))
	ids := slices.DeleteFunc(slices.SortedFunc(maps.Keys(e.spent), foci.Version.Compare), func(v foci.Version) bool {
		s.isPending = s.isPending || v.Time > s.maxTime
		return v.Time > s.maxTime || !s.isAged(id, e.spent[v].Entry.Version)
	})
	if len(ids) > 0 {
		found.Erasures = append(found.Erasures, Erasures{e.name, ids})
	}
	return err
}

// LockRecord identifies the state of a lock record.
type LockRecord struct {
	Name foci.Name
	Base foci.Version
}

// LockRecords returns up to limit lock records that sort after the given name, and that have not changed for a grace
// period. The records are sorted by name, which also sorts them by the IDs of the objects that they protect. The next
// result is the name at which to continue, or zero at the end.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (s *LeftoverScan) LockRecords(after foci.Name, limit int) (found []LockRecord, next foci.Name, err error) {
	rd := s.garbage.reader
	if err := rd.Enter(); err != nil {
		return nil, next, err
	}
	defer rd.Leave()
	if after.Key == "" { // The previous bucket is complete.
		previous := after.Bucket
		after.Bucket = ""
		err = rd.Index().Buckets(previous, func(bucket string) bool {
			if rights.IsLocks(bucket) {
				after.Bucket = bucket
			}
			return after.Bucket == ""
		})
		if err != nil || after.Bucket == "" {
			return nil, next, err
		}
	}
	next.Bucket = after.Bucket
	rows := 0
	err = rd.Index().Keys(index.Range{Bucket: after.Bucket, After: after.Key}, func(l *index.Listing) index.Step {
		if state := &l.ReplicaState; state.Exists() && state.Base.Time <= s.maxTime {
			found = append(found, LockRecord{foci.Name{Bucket: after.Bucket, Key: l.Key}, state.Base})
		} else if state.Exists() {
			s.isPending = true
		}
		rows++
		if rows < limit {
			return index.Next
		}
		next.Key = l.Key
		return index.Stop
	})
	return found, next, err
}
