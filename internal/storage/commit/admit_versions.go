package commit

import (
	"cmp"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/segment"
)

// admitVersions applies [versionset.Admit] with the versioning state of the record's bucket.
//
// If this node's layout is older than the request's, the node may not know yet that versioning is
// enabled, so the result is Busy. A newer layout is safe, because versioning is never turned off.
func (c *committer) admitVersions(s *wire.Store, state *record.ReplicaState) (exempt bool, err error) {
	buckets := c.opts.Buckets()
	if buckets.AsOf() < s.Epoch && !s.Inherited {
		return false, &foci.Error{Kind: foci.Busy, Msg: "this node is still adopting the layout that the write request uses", RetryAfter: 50 * time.Millisecond}
	}
	return versionset.Admit(s, state, buckets.VersioningOf(s.Record.Name.Bucket))
}

var errFloorBlocked = foci.Errorf(foci.PreconditionFailed, "deleting all older versions would erase an inserted version")

// limitFloor checks a write that proposes a floor, which erases all versions up to a given ID. A version may block that
// floor; see [versionset.Blocks]. The write then erases only the version with the given ID, and no older versions. If
// the write is an intermediate erasure, which raises the floor by one step, it fails with errFloorBlocked instead.
func (c *committer) limitFloor(o *plan.Object, it *Item) error {
	if it.proposedFloor.IsZero() || it.limited != nil {
		return nil
	}
	r := &it.Store.Record
	floor := plan.FloorOf(r)
	blocked, err := c.plan.IsFloorBlocked(o, &r.ID, floor, it.proposedFloor)
	switch {
	case err != nil || !blocked:
		return err
	case floor != it.proposedFloor:
		return errFloorBlocked
	}
	it.dropFloor()
	return nil
}

// dropFloor changes a write that proposes a floor, so that the write erases that one version ID and no older versions.
func (i *Item) dropFloor() {
	limited := record.Erasure{ID: i.proposedFloor}.Record(i.Store.Record.ID, i.Store.Record.Name)
	i.limited = &limited
}

// isExempt reports whether a record only adds to the history below a versioned base.
func isExempt(s *wire.Store, state *record.ReplicaState) bool {
	if !state.BaseOp.IsVersioned() {
		return false
	}
	exempt, err := versionset.Admit(s, state, record.VersioningEnabled)
	return exempt && err == nil
}

// appendItem adds the record of a validated write to the batch, after the facts that the record
// implies. If that fails, appendItem passes the error to the caller's callback.
func (c *committer) appendItem(batch *commitBatch, o *plan.Object, it *Item) {
	before := len(batch.ids)
	err := c.appendFacts(batch, o, it.Store)
	if err == nil {
		err = c.appendRecord(batch, o, it.record())
	}
	switch {
	case err == nil:
		batch.items = append(batch.items, *it)
	case len(batch.ids) == before:
		c.refuse(it, err)
	default:
		// A fact is already in the batch and cannot be removed. A batch without items is not
		// committed, so add the item, and report the error after the commit.
		failed, done, cause := *it, it.Done, err
		failed.Done = func(_ bool, err error) { done(false, cmp.Or(err, cause)) }
		batch.items = append(batch.items, failed)
	}
}

// appendFacts adds the facts that a record implies to the batch, unless the version set already
// reflects them.
func (c *committer) appendFacts(batch *commitBatch, o *plan.Object, s *wire.Store) error {
	for _, fact := range s.Record.Facts() {
		lacks, err := c.plan.LacksFact(o, &s.Record.ID, &fact)
		if err == nil && lacks {
			err = c.appendRecord(batch, o, &segment.Record{Kind: segment.Object, Epoch: s.Epoch, Record: fact})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendRecord adds a new object record to the batch and to the plan. After an error, both are
// unchanged.
func (c *committer) appendRecord(batch *commitBatch, o *plan.Object, rec *segment.Record) error {
	r := &rec.Record
	after, err := c.plan.Next(o, r)
	if err != nil {
		return err
	}
	loc := c.log.Append(rec)
	if err := c.plan.Add(batch.rows, o, rec, after, plan.Record{Placed: index.Place(r, loc), Batch: batch}, &batch.totals); err != nil {
		// Rows are built in memory, so only a bug can cause an error. The record is already in
		// the batch and cannot be taken out.
		panic(err)
	}
	batch.ids = append(batch.ids, r.ID)
	return nil
}

// factSpace returns the size in the log of the facts that a record implies.
func factSpace(s *wire.Store) (bytes int64) {
	for _, fact := range s.Record.Facts() {
		bytes += (&segment.Record{Kind: segment.Object, Epoch: s.Epoch, Record: fact}).Space()
	}
	return bytes
}
