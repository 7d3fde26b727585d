package paxos

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Condition is the state that an object must be in for a change to apply. The zero value always
// holds.
type Condition struct {
	Absent bool          // Absent requires that the object has no content.
	Is     *record.State // Is requires that the object has this content.
	// Version requires that the entire content is the put with this version, as a read returned it.
	// A version cannot identify content with appends, because the older of two concurrent appends
	// may arrive later.
	Version foci.Version
	// Revision requires that the object is versioned and that its base has this revision; see
	// [record.RevisionOf]. Unlike the other conditions, Revision can identify a delete marker.
	Revision foci.Version
	// Base, if not zero, is the base from which the caller read Revision. The condition then also fails if that base
	// has been replaced by a record that erases a version. Comparing Revision cannot detect this case, because such a
	// record keeps the revision; see [Edit.Erase].
	Base foci.Version
	// NoVersion requires that the object has neither content nor a delete marker.
	NoVersion bool
	// NoHistory requires that the object has neither content nor a versioned record. Unlike NoVersion,
	// it fails after a version was added and erased.
	NoHistory bool
	// Fence requires that the object has not seen a greater token for the same lock. Fence can be
	// combined with any other condition.
	Fence record.Fence
	// Until, if not zero, requires that the time of the change's version is at most Until. It can be combined with any
	// other condition. Another client can then decide the change's outcome; see [Change.Settles].
	Until int64
}

// holds reports whether the condition is met.
func (c *Condition) holds(u *union) bool {
	switch {
	case !u.admits(&c.Fence):
		return false
	case !c.Base.IsZero() && c.Base != u.replicaState.Base && !u.header.Replaces.ID.IsZero():
		return false
	case !c.Revision.IsZero():
		return u.replicaState.BaseOp.IsVersioned() && u.state().Newest == c.Revision
	case c.NoVersion:
		return !u.replicaState.Exists() && u.replicaState.BaseOp != record.OpMarker
	case c.NoHistory:
		return !u.replicaState.Exists() && !u.replicaState.BaseOp.IsVersioned()
	case c.Absent:
		return !u.replicaState.Exists()
	case c.Is != nil:
		return u.replicaState.Exists() && u.state().Same(c.Is)
	case !c.Version.IsZero():
		return u.isVersion(c.Version)
	}
	return true
}

// isLate reports whether the change must not be stored under the given ballot.
func (c *Condition) isLate(ballot foci.Version) bool { return c.Until != 0 && ballot.Time > c.Until }

func (c *Condition) isNone() bool { return *c == Condition{} }

// isVersion reports whether the content is exactly the put with version v. That put may since have
// been confirmed under newer ballots, and v may also be one of those ballots.
func (u *union) isVersion(v foci.Version) bool {
	if !u.replicaState.Exists() || u.replicaState.Count != 1 {
		return false
	}
	of := &u.lineage.Of
	return v == u.replicaState.Base || !of.Newest.IsZero() && (v == of.Newest && !of.Several || of.Newest.Less(v) && slices.Contains(u.lineage.Done, v))
}

// StateOf returns the identity of the content that replica state v describes. base and meta are
// the entry and metadata of its base. base is nil if there is none.
func StateOf(v *record.ReplicaState, base *record.Entry, meta []byte) (record.State, error) {
	s := record.State{Newest: v.Newest, Sum: v.Sum, Several: true}
	if base == nil {
		s.Several = v.Count > 0
		return s, nil
	}
	of := record.State{Newest: base.Version, Sum: base.Sum()}
	if base.Op.IsBallot() {
		l, err := record.LineageOf(meta)
		if err != nil {
			return s, err
		}
		if !l.Of.Newest.IsZero() {
			of = l.Of
		}
	}
	if v.Count == 1 {
		return of, nil
	}
	s.Sum = v.Sum.Sub(base.Sum()).Add(of.Sum)
	return s, nil
}
