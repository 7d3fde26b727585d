package paxos

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Condition is what an object must be for a change to be made. The zero value is none.
type Condition struct {
	Absent bool          // it has no content
	Is     *record.State // it has this content
	// Version of the put that is all of the content, as a reader was told it. With appends no
	// version identifies the content: of two that overlapped the older one may have come later.
	Version foci.Version
	// Fence is met unless the object has seen a greater token of that lock. It goes together
	// with any other condition.
	Fence record.Fence
}

// holds reports whether the condition is met.
func (c *Condition) holds(u *union) bool {
	switch {
	case !u.admits(&c.Fence):
		return false
	case c.Absent:
		return !u.vote.Exists()
	case c.Is != nil:
		return u.vote.Exists() && u.state().Same(c.Is)
	case !c.Version.IsZero():
		return u.isVersion(c.Version)
	}
	return true
}

func (c *Condition) isNone() bool { return *c == Condition{} }

// isVersion reports whether the content is the put of a version. That may have been confirmed
// under new ballots since, which the lineage lists behind it.
func (u *union) isVersion(v foci.Version) bool {
	if !u.vote.Exists() || u.vote.Count != 1 {
		return false
	}
	of := &u.lineage.Of
	return v == u.vote.Base || !of.Newest.IsZero() && (v == of.Newest && !of.Several || of.Newest.Less(v) && slices.Contains(u.lineage.Done, v))
}

// StateOf identifies the content that a vote counts. base is the vote's base, with metadata;
// nil: it has none.
func StateOf(v *record.Vote, base *record.Entry, meta []byte) (record.State, error) {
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
