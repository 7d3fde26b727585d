package erasure

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// This file has the states of a conversion between two codes. The groups of the larger code include those of the smaller
// code, and the records change their code while the bucket uses all of these groups:
//
//	to more shards:   Coding, Regrouping, Recoding, Coding
//	to fewer shards:  Coding, Recoding, Regrouping, Coding
//
// Writers use [Scheme.Code] in every state. A group without a position in a record's code holds an unwritten stub, so that
// every quorum finds the record.

// Stripe is a code together with the group of each position.
type Stripe struct {
	Code   record.Code  `json:"code"`
	Groups []foci.Group `json:"groups"`
}

// HasTwoCodes reports whether the bucket is being converted from one code to another.
func (s *Scheme) HasTwoCodes() bool {
	return s != nil && (s.State == Regrouping || s.State == Recoding)
}

// IsRecoding reports whether a record may have either of two codes.
func (s *Scheme) IsRecoding() bool { return s != nil && s.State == Recoding }

// Convert returns the scheme that takes a steady bucket to another code. If the new state is Regrouping, the caller must
// begin to move the bucket to the target groups.
func (s *Scheme) Convert(c record.Code, target []foci.Group) (*Scheme, error) {
	next := &Scheme{Code: s.Code, Groups: s.Groups, State: Regrouping, MinSize: s.MinSize, Other: &Stripe{c, sorted(target)}}
	if len(target) <= len(s.Groups) {
		next = next.Reverse()
	}
	return next, next.Check()
}

// Reverse returns the scheme that converts the records to [Scheme.Other]. The bucket must use the groups of both codes.
func (s *Scheme) Reverse() *Scheme {
	return &Scheme{Code: s.Other.Code, Groups: s.Other.Groups, State: Recoding, MinSize: s.MinSize, Other: &Stripe{s.Code, s.Groups}}
}

// Nested returns the groups of the smaller code and the groups of the larger code.
func (s *Scheme) Nested() (inner, outer []foci.Group) {
	if len(s.Groups) < len(s.Other.Groups) {
		return s.Groups, s.Other.Groups
	}
	return s.Other.Groups, s.Groups
}

// ExpectsStub reports whether a form is the stub of a group that has no position in the record's code.
func (s *Scheme) ExpectsStub(g foci.Group, held record.Shard) bool {
	return s.HasTwoCodes() && held.Form.IsStub() && (held == s.ShardOf(g) || held == s.Reverse().ShardOf(g))
}

// StaysComplete reports whether group g keeps its position throughout the running change of groups. If an in-sync
// replica of such a group pulls a stub, the replica has never stored the record, so it must call [MarkUnwritten].
func (s *Scheme) StaysComplete(g foci.Group) bool {
	return s.HasTwoCodes() && slices.Contains(s.Groups, g)
}

// MarkUnwritten turns a missing stub into an unwritten stub. Without this change, the chunk of a failed upload would
// look like a lost chunk, and would block the change of groups forever.
func MarkUnwritten(r *record.Record) {
	if r.Shard.Form == record.FormMissing && !mutant.On(mutant.MergedAsMissing) {
		*r = r.Stub(record.FormUnwritten)
	}
}

// advanceRecoding is [Scheme.Advance] for a bucket with two codes whose groups are not changing.
func (s *Scheme) advanceRecoding(current []foci.Group, isDone func(foci.Group) bool) *Scheme {
	isWorking := func(g foci.Group) bool { return !isDone(g) && !mutant.On(mutant.RecodingEndsEarly) }
	switch {
	case s.State == Recoding && slices.ContainsFunc(current, isWorking):
		return s
	case slices.Equal(current, s.Groups):
		return &Scheme{Code: s.Code, Groups: s.Groups, State: Coding, MinSize: s.MinSize}
	case s.State == Regrouping: // The further groups have joined.
		return s.Reverse()
	}
	return &Scheme{Code: s.Code, Groups: s.Groups, State: Regrouping, MinSize: s.MinSize, Other: s.Other}
}

// checkOther validates the second code, if there is one.
func (s *Scheme) checkOther() error {
	if s.Other == nil {
		return nil
	}
	if _, err := Start(s.Other.Code, s.Other.Groups, s.Other.Groups); err != nil {
		return err
	}
	inner, outer := s.Nested()
	switch {
	case slices.ContainsFunc(inner, func(g foci.Group) bool { return !slices.Contains(outer, g) }):
		return &foci.Error{
			Kind: foci.Invalid, Msg: fmt.Sprintf("a change of the erasure code cannot replace groups, and groups %v do not include groups %v", outer, inner),
			Fix: "only add groups, or only remove groups",
		}
	case s.Code == s.Other.Code, !slices.IsSorted(s.Other.Groups), s.State == Regrouping && len(s.Groups) == len(outer):
		return foci.Errorf(foci.Invalid, "the erasure codes %v and %v do not fit the state %q", s.Code, s.Other.Code, s.State)
	}
	return nil
}

// Headroom returns how much free space a conversion between two codes must leave for clients' writes, on a disk of the
// given size.
func Headroom(size uint64) uint64 { return min(max(size/50, 8*foci.MaxPayload), 8<<30) }
