package backup

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A log lists a replaced record until compaction drops it, but the cluster does not maintain that record's content: its
// chunks are freed, and a conversion leaves its shards in the former code. Proving that such content is gone would need
// a response from every group. A backup needs just a quorum, so it does not wait for the content of a replaced record.

// candidate is a listed record whose content a backup reads.
type candidate struct {
	id   foci.ID
	name foci.Name
	outlineEntry

	// All chunks of a record share these results. The mutex saver.confirming guards them.
	isChecked, isReplaced bool
}

// readContent is like [cluster.retryUnlessLost] for the record c or one of its chunks. It fails with errFreed if an
// outage makes the content unreadable and the backup does not need c. It is safe for concurrent use.
func (s *saver) readContent(ctx context.Context, c *candidate, describe func() string, r storedRecord, f func(attempt int) error) error {
	return s.retryUnlessLost(ctx, describe, r, func(attempt int) error {
		// During an outage, check before reading, because a request to a node that is down would last until its
		// timeout.
		if attempt == 0 && s.hasOutage() && s.isReplaced(ctx, c, 0) {
			return errFreed
		}
		err := f(attempt)
		if foci.KindOf(err) == foci.NoQuorum && s.isReplaced(ctx, c, attempt+1) {
			return errFreed
		}
		return err
	})
}

func (s *saver) hasOutage() bool {
	return slices.ContainsFunc(s.peer.Layout().Nodes, func(n layout.Node) bool { return !s.peer.Paths().IsUp(n.ID) })
}

// isReplaced reports whether c is neither the object's content nor one of its versions. The failures argument is the
// number of failed reads. An old record of an unversioned object counts as replaced only after several failures,
// because users can still read that record as history.
func (s *saver) isReplaced(ctx context.Context, c *candidate, failures int) bool {
	orHistory := failures > lossChecks
	if c.Op.IsAnnotation() || c.Op.Voids() || !orHistory && s.peer.Layout().VersioningOf(c.name.Bucket) == record.VersioningOff {
		return false
	}
	s.confirming.Lock()
	defer s.confirming.Unlock()
	if c.isReplaced || c.isChecked && failures == 0 {
		return c.isReplaced
	}
	c.isChecked = true
	// Every owner must agree, because a single owner may have a newer record that never takes effect.
	states, _ := s.replicaStates(ctx, c.id, c.name)
	switch {
	case len(states) == 0, slices.ContainsFunc(states, func(r record.ReplicaState) bool { return !c.Version.Less(r.Base) }):
	case !slices.ContainsFunc(states, func(r record.ReplicaState) bool { return !r.BaseOp.IsVersioned() }):
		c.isReplaced, _ = s.isUnlisted(ctx, c.id, c.name, &c.outlineEntry)
	case orHistory && !c.Op.IsVersioned():
		c.isReplaced = true
		s.warn("the history of %v lacks the replaced version %v, because the replicas that respond cannot serve it", c.name, c.Version)
	}
	return c.isReplaced
}

// leavesOut reports whether a record has expired, or is an append to a skipped record. It must be called for the records
// in version order.
func (s *saver) leavesOut(p *pass, e record.Entry) bool {
	s.skipping = s.skipping && !e.Op.IsBase()
	return s.skipping && e.Op == record.OpAppend || p.omits(record.Record{Entry: e})
}
