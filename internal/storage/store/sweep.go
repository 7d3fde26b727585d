package store

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Placement says where the buckets belong after a change of groups has begun or ended.
type Placement interface {
	// Retains reports whether the backend keeps the bucket's records from before the change.
	Retains(bucket string) bool
	// Unaffected reports whether all rows with this set number are certainly correct and retained.
	Unaffected(set uint32) bool
	// Moving returns the bucket that is changing its groups alone, or "".
	Moving() string
}

// SweptAt returns the epoch of the last complete [Ranges.Sweep]. It is 0 if there was none since the index was built.
func (r *Ranges) SweptAt() foci.Epoch { return foci.Epoch(r.sweptAt.Load()) }

// Sweep gives every index row the set number of its bucket. It also deletes the objects of the buckets that the backend
// does not retain, unless their records have at least the given epoch. It returns the number of deleted objects.
// Neither a restart nor an index rebuild brings those objects back.
//
// The backend and [Options.Buckets] must have reached the epoch. Sweep calls afterStep as [Ranges.Forget] does. It needs
// a writable disk only if it changes a row.
//
// Kinds of errors: Canceled, Busy, ReadOnly, NotReady, Closed.
func (r *Ranges) Sweep(ctx context.Context, epoch foci.Epoch, p Placement, afterStep func(objects int)) (dropped int, err error) {
	s := &sweepRun{forgetRun: forgetRun{ranges: r, ctx: ctx, afterStep: afterStep}, epoch: epoch, placement: p}
	for after := (foci.ID{}); ; {
		rows, err := s.rowsAfter(after)
		if err == nil && len(rows) == 0 {
			break
		}
		if err == nil {
			err = s.sweepRows(rows)
		}
		if err != nil {
			return s.objects, err
		}
		after = rows[len(rows)-1].id
	}
	// If the note is lost, the next start repeats the sweep.
	_ = commitControl(r.queue, r.health, item{rec: &segment.Record{Kind: segment.Mark}, sweptAt: epoch, reserved: true})
	if l := r.forgottenFile.Load(); l != nil && slices.Contains(slices.Collect(maps.Values(l.Buckets)), epoch) {
		if err := r.reader.enterUse(); err != nil {
			return s.objects, err
		}
		defer r.reader.leaveUse()
		if err := r.health.flushIndex(); err != nil { // Otherwise a crash could mix the dropped rows with newly copied records.
			return s.objects, err
		}
		r.compaction.wake()
	}
	r.sweptAt.Store(uint64(epoch))
	return s.objects, nil
}

// sweepRun is one run of Sweep.
type sweepRun struct {
	forgetRun
	epoch     foci.Epoch
	placement Placement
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
	if err := s.ranges.reader.enterUse(); err != nil {
		return nil, err
	}
	defer s.ranges.reader.leaveUse()
	_, last := wholeRing[0].IDs()
	err = s.ranges.reader.index.NamedObjects(after, last, func(id foci.ID, name []byte, sum *index.Summary) bool {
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
	var surplus []foci.ID
	var buckets []string
	var renumber []item
	for _, row := range rows {
		if s.placement.Unaffected(row.set) {
			continue
		}
		switch bucket, isSurplus, err := s.classify(&row); {
		case err != nil:
			return err
		case isSurplus:
			surplus, buckets = append(surplus, row.id), append(buckets, bucket)
		case bucket != "" && s.ranges.opts.Buckets().SetOf(bucket) != row.set:
			renumber = append(renumber, renumberItem(row.id, row.name, bucket))
		}
	}
	if err := commitAll(s.send, renumber...); err != nil || len(surplus) == 0 {
		s.afterStep(0)
		return err
	}
	if err := s.ranges.saveForgottenBuckets(buckets, s.epoch); err != nil {
		return err
	}
	s.ranges.changeForgotten(func(f *index.Forgotten) index.Forgotten { return f.With(wholeRing) })
	n, err := s.step(surplus)
	if s.objects += n; err == nil && n < len(surplus) {
		err = foci.Errorf(foci.Busy, "an object changed while it was being dropped")
	}
	s.afterStep(n)
	return err
}

// classify returns a row's bucket, and whether its object must be deleted. The bucket is "" if it is unknown.
//
// An unreadable object stays. If its bucket is unknown, it is assigned to the moving bucket. A pull of that bucket then
// reports the damage and uses another source, instead of missing the object. A repair corrects the set number.
func (s *sweepRun) classify(row *sweptRow) (bucket string, isSurplus bool, err error) {
	if bucket = row.name.Bucket; bucket != "" && s.placement.Retains(bucket) {
		return bucket, false, nil
	}
	head, _, err := s.ranges.reader.anyLogRecord(&row.id)
	switch {
	case foci.KindOf(err) == foci.Corrupt:
		return cmp.Or(bucket, s.placement.Moving()), false, nil
	case err != nil || head == nil:
		return "", false, err
	}
	return head.Name.Bucket, head.Epoch < s.epoch && !s.placement.Retains(head.Name.Bucket), nil
}
