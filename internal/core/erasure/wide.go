package erasure

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// This file has the rules that only wide codes have. While a position lacks a record, such a code keeps m+1 full copies, and
// the other positions keep shards. Any failure that the code survives affects at most m positions, so one copy remains.

// IsWide reports whether the bucket has a wide code; see [record.Code.IsWide].
func (s *Scheme) IsWide() bool { return s != nil && s.Code.IsWide() }

// CopyOrder returns the groups in the order in which they are chosen for a record's full copies. The order is the same on
// all replicas. It differs between records, so that the copies fill the disks evenly.
func (s *Scheme) CopyOrder(e *record.Entry) []foci.Group {
	first := int(e.Hash[len(e.Hash)-1]) % len(s.Groups)
	return slices.Concat(s.Groups[first:], s.Groups[:first])
}

// MayShrinkWithout reports whether the replica's full copy can shrink while the given groups are down. If it is false, a
// census is useless.
func (r *Replica) MayShrinkWithout(s *Scheme, down []foci.Group) bool {
	return len(down) == 0 || r.followsCopies(s, func(g foci.Group) bool { return !slices.Contains(down, g) })
}

// isSurplus reports whether the replica's full copy may shrink although a position lacks the record.
func (r *Replica) isSurplus(c *Census) bool {
	return r.followsCopies(c.Scheme, func(g foci.Group) bool {
		return c.count(func(other *Report) bool { return other.Group == g && other.HasFull() }) > 0
	})
}

// followsCopies reports whether m+1 of the groups that precede the replica in [Scheme.CopyOrder] have a full copy.
// Later groups do not count, because they may be shrinking their copies at the same time. The result is false for a
// chunk, because the writer of a chunk makes no surplus copies.
func (r *Replica) followsCopies(s *Scheme, hasFull func(foci.Group) bool) bool {
	if !s.IsWide() || r.Entry.Op == record.OpChunk {
		return false
	}
	copies := 0
	if mutant.On(mutant.ShrunkBesideFewerCopies) {
		copies++
	}
	for _, g := range s.CopyOrder(&r.Entry) {
		if g == r.Group && !mutant.On(mutant.ShrunkOutOfOrder) {
			break
		}
		if g != r.Group && hasFull(g) {
			copies++
		}
	}
	return copies > int(s.Code.Parity)
}

// missedWrite reports whether the replica of a wide code has missed the record's write. A shard is then enough, because no
// acknowledged write depends on a full copy in this group.
func (r *Replica) missedWrite(s *Scheme) bool {
	form := r.Entry.Shard.Form
	if s.HasTwoCodes() && r.Merging { // A restored disk may bring back a stub that a conversion has replaced by a full copy.
		return false
	}
	return s.IsWide() && s.IsCoding() && r.Entry.Shard.Code == s.Code &&
		(form == record.FormUnwritten || form == record.FormMissing && mutant.On(mutant.MissingTakenAsUnwritten))
}
