package erasure

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// State is the stage of a bucket's erasure coding. The names are stored in the layout.
type State string

// Requests with an older epoch must become stale whenever the state changes.
const (
	// Growing means that the bucket is moving to the code's groups. Writers store full copies.
	Growing State = "growing"
	// Coding means that writers store shards, and that replicas shrink their full copies.
	Coding State = "coding"
	// Expanding means that writers store full copies, and that the groups in [Scheme.Keep] replace their shards by full
	// copies.
	Expanding State = "expanding"
	// Leaving means that the bucket is moving to the groups in [Scheme.Keep], which have expanded their shards.
	Leaving State = "leaving"
	// Regrouping means that groups are joining or leaving the bucket. [Scheme.Other] is the larger code, and only that
	// code uses those groups. No record depends on that code. Writers store shards.
	Regrouping State = "regrouping"
	// Recoding means that the replicas convert their records from the code [Scheme.Other]. Writers store shards.
	Recoding State = "recoding"
)

// Scheme is the erasure coding of a bucket. It is immutable. A nil Scheme stands for a replicated bucket, and is valid
// for all methods that do not change the state.
type Scheme struct {
	Code   record.Code  `json:"code"`
	Groups []foci.Group `json:"groups"` // Groups lists the group of each position.
	State  State        `json:"state"`
	// Keep lists the groups that must hold full copies. They are the original groups in the state Growing, and the final
	// groups in the states Expanding and Leaving.
	Keep []foci.Group `json:"keep,omitempty"`
	// MinSize replaces [record.MinCoded] unless it is zero. Use [Scheme.Threshold] to read it.
	MinSize uint32 `json:"min_size,omitempty"`
	// Other is the second code of a conversion between two codes. It is set only in the states Regrouping and Recoding.
	Other *Stripe `json:"other,omitempty"`
}

// Start returns the scheme that codes a bucket on the target groups. If its state is Growing, the caller must begin to
// move the bucket from its current groups to the target.
func Start(c record.Code, current, target []foci.Group) (*Scheme, error) {
	s := &Scheme{Code: c, Groups: sorted(target), State: Coding}
	if !slices.Equal(sorted(current), s.Groups) {
		s.State, s.Keep = Growing, sorted(current)
	}
	return s, s.Check()
}

// Stop returns the scheme that turns coding off and leaves the bucket on the given groups. The state must be Coding or
// Expanding, and the groups must be among the bucket's current groups.
func (s *Scheme) Stop(keep []foci.Group) *Scheme {
	return &Scheme{Code: s.Code, Groups: s.Groups, State: Expanding, Keep: sorted(keep), MinSize: s.MinSize}
}

// Advance returns the next scheme. The result is s itself if the current state has not finished, and nil if the bucket
// is replicated again. If [Scheme.Remaining] lists groups for a new state, the caller must begin to move the bucket to
// those groups.
//
// The moving argument reports whether the bucket's groups are changing. The function argument named "expanded" reports
// whether all backends of a group have expanded or recoded their shards since the state began.
func (s *Scheme) Advance(current []foci.Group, moving bool, expanded func(foci.Group) bool) *Scheme {
	current = sorted(current)
	switch {
	case s.State == Coding || moving:
		return s
	case s.HasTwoCodes():
		return s.advanceRecoding(current, expanded)
	case s.State == Growing && slices.Equal(current, s.Groups):
		return &Scheme{Code: s.Code, Groups: s.Groups, State: Coding, MinSize: s.MinSize}
	case s.State == Leaving && slices.Equal(current, s.Keep):
		return nil
	case s.State != Expanding: // The change of groups was canceled.
		return s.Stop(current)
	case slices.ContainsFunc(s.Keep, func(g foci.Group) bool { return !expanded(g) }) && !mutant.On(mutant.LeftUnexpanded):
		return s
	case slices.Equal(current, s.Keep):
		return nil
	}
	return &Scheme{Code: s.Code, Groups: s.Groups, State: Leaving, Keep: s.Keep, MinSize: s.MinSize}
}

// Remaining returns the groups that stay when [Scheme.Advance] enters the state of s. It returns nil if no group leaves.
func (s *Scheme) Remaining() []foci.Group {
	switch {
	case s == nil:
	case s.State == Leaving:
		return s.Keep
	case s.State == Regrouping:
		return s.Groups
	}
	return nil
}

// Awaits reports whether the state lasts until the backends of group g have converted their shards.
func (s *Scheme) Awaits(g foci.Group) bool {
	return s != nil && (s.State == Expanding && slices.Contains(s.Keep, g) || s.State == Recoding && s.keepsShards(g))
}

// Check validates the scheme.
func (s *Scheme) Check() error {
	switch err := s.Code.Check(); {
	case err != nil:
		return err
	case len(s.Groups) != s.Code.Shards() || len(slices.Compact(sorted(s.Groups))) != len(s.Groups):
		return &foci.Error{
			Kind: foci.Invalid, Msg: fmt.Sprintf("erasure code %v needs %d different groups, not %d", s.Code, s.Code.Shards(), len(slices.Compact(sorted(s.Groups)))),
			Fix: "give one group for each data shard and each parity shard",
		}
	case !slices.Contains([]State{Growing, Coding, Expanding, Leaving, Regrouping, Recoding}, s.State),
		s.IsCoding() != (len(s.Keep) == 0), s.HasTwoCodes() != (s.Other != nil):
		return foci.Errorf(foci.Invalid, "the erasure coding has the invalid state %q", foci.Clip(string(s.State)))
	}
	return cmp.Or(s.checkOther(), CheckMinSize(int64(s.Threshold())))
}

// IsCoding reports whether writers store shards.
func (s *Scheme) IsCoding() bool { return s.IsSteady() || s.HasTwoCodes() }

// IsSteady reports whether the bucket has a code, and is not being converted.
func (s *Scheme) IsSteady() bool { return s != nil && s.State == Coding }

// ShardOf returns the shard of a group's position. The result is an unwritten stub if only [Scheme.Other] has a position for
// the group, and a full copy if the group has no position at all.
func (s *Scheme) ShardOf(g foci.Group) record.Shard {
	switch {
	case s == nil:
	case slices.Contains(s.Groups, g):
		return ShardAt(s.Code, slices.Index(s.Groups, g))
	case s.Other != nil && slices.Contains(s.Other.Groups, g):
		return record.Shard{Form: record.FormUnwritten, Code: s.Code}
	}
	return record.Shard{}
}

// ExpectsFullCopies reports whether a group holds a full copy of every record that it has received completely. That is true
// of the groups in Keep while the bucket's groups change.
func (s *Scheme) ExpectsFullCopies(g foci.Group) bool {
	return s != nil && (s.State == Growing || s.State == Leaving) && slices.Contains(s.Keep, g)
}

// keepsShards reports whether a group may keep the shards of its position.
func (s *Scheme) keepsShards(g foci.Group) bool {
	return !s.ShardOf(g).IsFull() && !slices.Contains(s.Keep, g)
}

// growsByShards reports whether a joining group may take a shard instead of a full copy. The result is false if one of
// the bucket's groups from before the change is going to leave with its full copies.
func (s *Scheme) growsByShards(g foci.Group) bool {
	if s.HasTwoCodes() {
		return s.ShardOf(g).Form.IsStub()
	}
	return s.keepsShards(g) && s.State == Growing && !slices.ContainsFunc(s.Keep, func(old foci.Group) bool { return !slices.Contains(s.Groups, old) })
}

// MayGrowBy reports whether a census allows a joining group to take only its shard. The record must have n−q+1 full
// copies, where n is the number of the code's groups and q is their quorum. Alternatively, every current group must
// hold the record, and there must be at least as many full copies as original groups. Each group that joins later then
// gets the record from the current groups.
func (s *Scheme) MayGrowBy(c *Census) bool { return s.mayGrowWithout(0, c) }

// mayGrowWithout is like [Scheme.MayGrowBy], but ignores group g, whose owner is being replaced.
func (s *Scheme) mayGrowWithout(g foci.Group, c *Census) bool {
	if s.HasTwoCodes() { // The group gets only a stub, so the groups that have a position must hold the content.
		return c.IsCovered(g)
	}
	n, fulls := len(s.Groups), c.count(func(r *Report) bool { return r.Group != g && r.HasFull() })
	return fulls > n-foci.Quorum.Need(n) || fulls >= len(s.Keep) && c.covers(c.Groups, g) || mutant.On(mutant.GrownByShards)
}

// reliesOnShards reports whether an acknowledged record may exist only as shards.
func (s *Scheme) reliesOnShards() bool { return s.IsCoding() || s != nil && s.State == Expanding }

// Admit returns an error if a replica in group g must refuse a form that another node has sent.
func (s *Scheme) Admit(g foci.Group, sent record.Shard) error {
	if sent.Form != record.FormShard || s.IsCoding() && sent == s.ShardOf(g) || mutant.On(mutant.ShardCopiedVerbatim) {
		return nil
	}
	return foci.Errorf(foci.Invalid, "group %d does not store shard %d of erasure code %v for this bucket", g, sent.Position, sent.Code)
}

// Replaces reports whether the write s replaces a replica's stored form of the record, which is given in the held
// argument. If not, the write is a duplicate.
func Replaces(held record.Shard, s *wire.Store) bool {
	sent := s.Record.Shard
	switch {
	case s.Reform, s.Recode:
		return held == s.From && held != sent
	case mutant.On(mutant.LateShardReplaces) && sent.Form == record.FormShard:
		return held != sent
	case mutant.On(mutant.ShardSatisfiesFull) && held.Form == record.FormShard:
		return false
	}
	return !held.Satisfies(sent)
}

// Transfer says in which form a source sends a record to a backend that pulls it.
type Transfer uint8

// The results of [Scheme.ForPull].
const (
	// SendStored sends the form that the source holds.
	SendStored Transfer = iota
	// SendStub sends a stub of the form [record.FormMissing].
	SendStub
	// SendShardIfSafe takes a census. It sends the receiver's shard if [Scheme.MayGrowBy] allows, and else the full copy.
	SendShardIfSafe
)

// ForPull returns the form in which a source sends a record. The "from" argument is the source's group, and the "to"
// argument is the receiver's group. The codable argument is the result of [Scheme.Codes].
func (s *Scheme) ForPull(held record.Shard, codable bool, from, to foci.Group) Transfer {
	switch {
	case held.IsFull() && codable && s.growsByShards(to):
		return SendShardIfSafe
	case held.IsFull(), held.Form == record.FormShard && (from == to || mutant.On(mutant.ShardCopiedVerbatim)):
		return SendStored
	}
	return SendStub
}

func sorted(groups []foci.Group) []foci.Group { return slices.Sorted(slices.Values(groups)) }
