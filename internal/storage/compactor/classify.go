package compactor

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// disposition is what compaction does with a record.
type disposition uint8

const (
	unknown  disposition = iota // not classified yet
	dead                        // no index row points to the record
	copied                      // the record is current content or retained history
	deferred                    // the record is expired history, but is copied because an older record of its object still exists
	dropped                     // the record is beyond the history limit, or the version set does not need it
)

// classifier determines the disposition of a segment's records, in id order.
type classifier struct {
	policy  *history.Policy
	segment uint64
	from    uint32 // from is the offset of the first record that leaves the log.
	now     int64
	ids     *reader.SortedLookup

	id      foci.ID // the object whose history was loaded last
	reach   compaction.Reach
	history []index.Placed // that object's history, up to MaxHistory entries
}

// MaxHistory bounds the transactions that the classifier caches for one object.
const MaxHistory = 1 << 8

// disposition classifies the object record at loc.
func (j *classifier) disposition(r *record.Record, loc segment.Loc) (disposition, error) {
	seen, err := j.ids.LookupRow(&r.ID)
	if err != nil {
		return unknown, err
	}
	s := &seen.Row
	history := s.Total > 1 && r.Version.Less(s.ReplicaState.Base)
	if history && r.ID != j.id && !index.InVersionSet(r.Op) {
		if err := j.loadHistory(&r.ID, r.Name.Bucket, s); err != nil {
			return unknown, err
		}
	}
	p, found := j.findInHistory(r)
	if !found {
		p, found, err = j.ids.PlaceIn(s, &r.ID, r.Version)
	}
	switch {
	case err != nil:
		return unknown, err
	case !found || p.Loc != loc:
		return dead, nil
	case !history:
		return copied, nil
	case index.InVersionSet(r.Op):
		if keep, err := j.policy.KeepsVersioned(r, s, j.now); keep || err != nil || j.policy.Manifests().HoldsDropped(&r.ID, &p.Entry) {
			return copied, err
		}
		return dropped, nil
	case j.policy.Manifests().HoldsDropped(&r.ID, &p.Entry):
		return copied, nil
	case j.reach.Drops(&p.Entry):
		return dropped, nil
	case j.reach.Waits(&p.Entry):
		return deferred, nil
	}
	return copied, nil
}

// findInHistory finds a record in the most recently loaded history.
func (j *classifier) findInHistory(r *record.Record) (p index.Placed, found bool) {
	if r.ID == j.id {
		for i := range j.history {
			if j.history[i].Entry.Version == r.Version {
				return j.history[i], true
			}
		}
	}
	return p, false
}

// loadHistory loads an object's history and computes which part may be dropped. It reads the index a
// second time only if the history exceeds MaxHistory.
func (j *classifier) loadHistory(id *foci.ID, bucket string, s *index.Summary) error {
	cuts := j.policy.ExpiredCuts(bucket, s, j.now)
	j.id, j.history = *id, j.history[:0]
	all := true
	var scan history.Scan
	err := j.ids.Versions(id, foci.Version{}, func(p index.Placed) bool {
		for i := range cuts {
			cuts[i].Add(&p.Entry)
		}
		if all = len(j.history) < MaxHistory; all {
			j.history = append(j.history, p)
		}
		return p.Entry.Version.Less(s.ReplicaState.Base) && scan.Continues(&p.Entry)
	})
	cut := compaction.Newest(cuts)
	j.reach = cut.Reach()
	add := func(p index.Placed) bool {
		if !index.InVersionSet(p.Entry.Op) { // appends never extend a versioned record or a fact
			j.reach.Add(&p.Entry, p.Loc.Segment == j.segment && p.Loc.Offset >= j.from && !j.policy.Manifests().Holds(id, &p.Entry))
		}
		return p.Entry.Version.Less(cut.Version())
	}
	if err == nil && !all {
		err = j.ids.Versions(id, foci.Version{}, add)
	}
	for i := 0; all && i < len(j.history) && add(j.history[i]); i++ {
	}
	if err != nil {
		j.id = foci.ID{}
	}
	return err
}
