package store

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Placement says where the buckets belong after a change of groups has begun or ended.
type Placement interface {
	// Retains reports whether the backend keeps the bucket's records from before the change.
	Retains(bucket string) bool
	// Unaffected reports whether all rows with this set number are certainly correct and retained.
	Unaffected(set uint32) bool
	// MayReceive reports whether the backend might already hold new copies of a bucket's records, although it does not
	// retain the bucket's older records.
	MayReceive(bucket string) bool
	// Moving returns the bucket that is moving to other groups if the change concerns only that bucket, and ""
	// otherwise.
	Moving() string
}

// SweptAt returns the epoch of the last complete [Ranges.Sweep]. It is 0 if there was none since the index was built.
func (r *Ranges) SweptAt() foci.Epoch { return foci.Epoch(r.sweptAt.Load()) }

// Sweep gives every index row the set number of its bucket, which identifies the set of groups that stores the bucket.
// It also deletes the objects of the buckets that the backend does not retain. An object stays if its records have the
// given epoch or a later one. Sweep returns the number of deleted objects. Neither a restart nor an index rebuild
// brings those objects back.
//
// The backend and [Options.Buckets] must have reached the epoch. The afterStep argument has the same meaning as in
// [Ranges.Forget]. Sweep needs a writable disk only if it changes a row. Only one sweep may run at a time.
//
// Kinds of errors: Canceled, Busy, ReadOnly, NotReady, Closed.
func (r *Ranges) Sweep(ctx context.Context, epoch foci.Epoch, p Placement, afterStep func(objects int)) (dropped int, err error) {
	s := &sweepRun{forgetRun: forgetRun{ranges: r, ctx: ctx, afterStep: afterStep}, epoch: epoch, placement: p, nameless: map[foci.ID]sweptRow{}}
	isAffected := func(set uint32) bool { return !p.Unaffected(set) }
	if isAffected(0) || slices.ContainsFunc(r.opts.Buckets().Sets(), isAffected) {
		if err := s.scan(); err != nil {
			return s.objects, err
		}
	}
	// If this Noop record is lost, the backend repeats the sweep after a restart.
	_ = r.queue.MarkSwept(epoch)
	if err := r.flushDrops(); err != nil {
		return s.objects, err
	}
	r.sweptAt.Store(uint64(epoch))
	return s.objects, nil
}

// Renumber gives the rows of some objects the set numbers of their buckets, and reports which rows had another number.
// It skips unreadable objects. It also skips chunks that have content, because their bucket's number cannot have changed
// without a sweep.
//
// Kinds of errors: Canceled, Busy, ReadOnly, NotReady, Corrupt (damaged index), Closed.
func (r *Ranges) Renumber(ctx context.Context, ids []foci.ID) (changed []bool, err error) {
	changed = make([]bool, len(ids))
	var items []commit.Item
	for i, id := range ids {
		row, isCandidate, err := r.rowToRenumber(id)
		if err != nil {
			return nil, err
		}
		bucket := row.name.Bucket
		if isCandidate && bucket == "" {
			if header, _, _ := r.reader.AnyRecord(&id); header != nil {
				bucket = header.Name.Bucket
			}
		}
		if bucket != "" && r.opts.Buckets().SetOf(bucket) != row.set {
			changed[i] = true
			items = append(items, commit.RenumberItem(id, row.name, bucket))
		}
	}
	run := forgetRun{ranges: r, ctx: ctx}
	return changed, commit.All(run.send, items...)
}

func (r *Ranges) rowToRenumber(id foci.ID) (row sweptRow, isCandidate bool, err error) {
	if err := r.reader.Enter(); err != nil {
		return row, false, err
	}
	defer r.reader.Leave()
	err = r.reader.Index().NamedObjects(id, id, func(_ foci.ID, name []byte, sum *index.Summary) bool {
		bucket, key, _ := strings.Cut(string(name), "\x00")
		row, isCandidate = sweptRow{id, foci.Name{Bucket: bucket, Key: key}, sum.Set}, sum.Usage().ChunkBytes == 0
		return false
	})
	return row, isCandidate, err
}

// flushDrops makes the deletions of this sweep and of interrupted sweeps durable. Otherwise a crash could mix
// the dropped rows with newly copied records.
func (r *Ranges) flushDrops() error {
	if !r.hasUnflushedDrops.Load() {
		return nil
	}
	if err := r.reader.Enter(); err != nil {
		return err
	}
	defer r.reader.Leave()
	if err := r.health.FlushIndex(); err != nil {
		return err
	}
	r.hasUnflushedDrops.Store(false)
	r.manifests.NoteFreed()
	r.compaction.Wake()
	return nil
}

// awaitAdmitted waits until the index has all writes that were admitted earlier. It needs no disk space.
func (r *Ranges) awaitAdmitted() error {
	err := r.queue.AwaitAdmitted()
	if r.queue.Len() == 0 && !r.manifests.HasLate() {
		return nil
	}
	return err
}

// sweepRun is one run of Sweep.
type sweepRun struct {
	forgetRun
	epoch     foci.Epoch
	placement Placement
	nameless  map[foci.ID]sweptRow // nameless holds the unreadable objects whose rows have no name.
}

// scan sweeps all rows of the index.
func (s *sweepRun) scan() error {
	if err := s.ranges.awaitAdmitted(); err != nil {
		return err
	}
	for after := (foci.ID{}); ; {
		rows, err := s.rowsAfter(after)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			return s.sweepNameless()
		}
		if err := s.sweepRows(rows); err != nil {
			return err
		}
		after = rows[len(rows)-1].id
	}
}

// sweepNameless searches the listing rows for the names of s.nameless, and sweeps those objects again.
func (s *sweepRun) sweepNameless() error {
	if len(s.nameless) == 0 {
		return nil
	}
	rows, err := s.findNames()
	for some := range slices.Chunk(rows, forgetStep) {
		if err == nil {
			err = s.sweepRows(some)
		}
	}
	return err
}

func (s *sweepRun) findNames() (rows []sweptRow, err error) {
	if err := s.ranges.reader.Enter(); err != nil {
		return nil, err
	}
	defer s.ranges.reader.Leave()
	x := s.ranges.reader.Index()
	failed := x.Buckets("", func(bucket string) bool {
		err = x.Keys(index.Range{Bucket: bucket}, func(l *index.Listing) index.Step {
			name := foci.Name{Bucket: bucket, Key: l.Key}
			if row, ok := s.nameless[foci.ObjectID(name)]; ok {
				rows = append(rows, sweptRow{row.id, name, row.set})
			}
			return index.Next
		})
		return err == nil
	})
	return rows, cmp.Or(failed, err)
}

// sweptRow is the part of an index row that a sweep needs. The name is zero if only the log has it.
type sweptRow struct {
	id   foci.ID
	name foci.Name
	set  uint32
}

func (s *sweepRun) rowsAfter(after foci.ID) (rows []sweptRow, err error) {
	if err := s.ctx.Err(); err != nil {
		return nil, foci.Errorf(foci.Canceled, "%w", err)
	}
	if err := s.ranges.reader.Enter(); err != nil {
		return nil, err
	}
	defer s.ranges.reader.Leave()
	_, last := wholeRing[0].IDs()
	err = s.ranges.reader.Index().NamedObjects(after, last, func(id foci.ID, name []byte, sum *index.Summary) bool {
		if bucket, key, _ := strings.Cut(string(name), "\x00"); id != after {
			rows = append(rows, sweptRow{id, foci.Name{Bucket: bucket, Key: key}, sum.Set})
		}
		return len(rows) < forgetStep
	})
	return rows, err
}

var wholeRing = []ring.TokenRange{{Last: math.MaxUint64}}

// sweepRows deletes or renumbers the given rows as needed.
func (s *sweepRun) sweepRows(rows []sweptRow) error {
	var erase, renumber []commit.Item
	for _, row := range rows {
		if s.placement.Unaffected(row.set) {
			continue
		}
		switch bucket, surplus, err := s.classify(&row); {
		case err != nil:
			return err
		case surplus != nil:
			erase = append(erase, *surplus)
		case bucket != "" && s.ranges.opts.Buckets().SetOf(bucket) != row.set:
			renumber = append(renumber, commit.RenumberItem(row.id, row.name, bucket))
		}
	}
	if err := commit.All(s.send, renumber...); err != nil {
		return err
	}
	n, err := s.drop(erase)
	s.objects += n
	s.afterStep(n)
	return err
}

// drop notes the buckets of the given erase items in left.json, and then commits the items.
func (s *sweepRun) drop(items []commit.Item) (n int, err error) {
	if len(items) == 0 {
		return 0, nil
	}
	buckets := make([]string, len(items))
	for i := range items {
		buckets[i] = items[i].Rec.Name.Bucket
	}
	if err := s.ranges.dir.SaveForgottenBuckets(buckets, s.epoch); err != nil {
		return 0, err
	}
	s.ranges.hasUnflushedDrops.Store(true)
	if n, err = s.erase(items); err == nil && n < len(items) {
		err = foci.Errorf(foci.Busy, "an object changed while it was being dropped")
	}
	return n, err
}

// classify returns a row's bucket, or "" if the bucket is unknown. If the object must be deleted, classify also
// returns the erase item.
//
// An unreadable object has no known epoch, so it stays if it may be a new copy. An unreadable chunk has no known bucket,
// and is assigned to the moving bucket. A pull of that bucket then reports the damage and uses another source, instead
// of missing the chunk. A repair corrects the set number.
func (s *sweepRun) classify(row *sweptRow) (bucket string, surplus *commit.Item, err error) {
	if bucket = row.name.Bucket; bucket != "" && s.placement.Retains(bucket) {
		return bucket, nil, nil
	}
	header, seen, err := s.ranges.reader.AnyLogRecord(&row.id)
	switch unreadable := foci.KindOf(err) == foci.Corrupt && seen.Known; {
	case unreadable && seen.Row.ReplicaState.BaseOp == record.OpChunk:
		return s.placement.Moving(), nil, nil
	case unreadable && bucket == "":
		s.nameless[row.id] = *row
		return "", nil, nil
	case unreadable && s.placement.MayReceive(bucket):
		return bucket, nil, nil
	case unreadable:
		header = &segment.Record{Record: record.Record{ID: row.id, Name: row.name}}
	case err != nil || header == nil:
		return "", nil, err
	case header.Epoch >= s.epoch || s.placement.Retains(header.Name.Bucket):
		return header.Name.Bucket, nil, nil
	}
	it := commit.EraseItem(&header.Record, seen, nil)
	return header.Name.Bucket, &it, nil
}
