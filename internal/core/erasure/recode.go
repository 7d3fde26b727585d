package erasure

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// This file converts one record from the old code to the new code. A replica holds one form of a record, so replacing the
// shards one by one would pass through mixtures that neither code can decode. One replica therefore decodes the record, and
// takes three steps. Each step begins when the previous step is durable everywhere:
//
//  1. Store full copies at m+1 positions of the new code.
//  2. Replace the shards and stubs of the other groups.
//  3. Replace the full copies.
//
// These invariants hold:
//
//  1. Between steps 1 and 3, the record depends only on the copies. Any failure that the new code survives affects at most
//     m positions, so one copy remains.
//  2. Each write names the form that it replaces. Two replicas that convert the same record therefore cannot destroy each
//     other's copies, and no write brings back a deleted record.
//  3. All writes have the epoch of the census, because a refill or a reversal may remove a copy.
//  4. If a record has no full copies, all positions of one code hold shards of that code.
//     Neither a rebuild nor a client's write mixes the codes.

// IsOutdated reports whether a form waits for the conversion to the new code.
func (s *Scheme) IsOutdated(held record.Shard) bool {
	return s.IsRecoding() && !held.IsFull() && held.Form != record.FormMissing && held.Code != s.Code
}

// decideRecoding is [Replica.Decide] for a shard or stub in the state Recoding.
func (r *Replica) decideRecoding(c *Census) Action {
	s, held, rebuild := c.Scheme, r.Entry.Shard, r.rebuildAction(c)
	switch {
	case r.Merging && held == rebuild.Form(s, r.Group):
		return Keep
	case c.Spare() < 0 && !r.formerHas(c) && !r.formerHas(c.underOldCode()):
		return r.GiveUp(c)
	case s.wantsCopies(&r.Entry) && c.Spare() >= 0:
		return TakeFull
	case r.Merging, !s.IsOutdated(held), rebuild == TakeShard:
		return rebuild
	case !c.IsComplete(): // While a group is missing, the conversion's full copies could not shrink, and would delay a rebuild.
		return Wait
	case c.RecodeSteps(&r.Entry) == nil:
		return TakeFull
	}
	return Recode
}

// rebuildAction returns the action that restores the replica's part of a record without changing the record's code.
func (r *Replica) rebuildAction(c *Census) Action {
	old := c.underOldCode()
	switch {
	case r.formerHas(c), c.IsCovered(r.Group), r.missedWrite(c.Scheme):
		return TakeShard
	case r.formerHas(old):
		return TakeOldShard
	case !c.rulesOutFulls(): // The record may depend on a full copy in this group.
		return TakeFull
	case c.hasGap() == old.hasGap(): // The record's code is unknown, and a full copy serves both codes.
		return TakeFull
	case old.hasGap(), r.Merging && mutant.On(mutant.RebuiltInNewCode):
		return TakeShard
	}
	return TakeOldShard
}

// IsComplete reports whether every group has responded.
func (c *Census) IsComplete() bool { return len(c.Reports) == len(c.Groups) }

// underOldCode returns the census as if the old code were the bucket's code.
func (c *Census) underOldCode() *Census {
	old := *c
	old.Scheme = c.Scheme.Reverse()
	return &old
}

// hasEnoughPositions reports whether enough positions have responded to prove that the record does not depend on a full
// copy.
func (c *Census) hasEnoughPositions() bool {
	s := c.Scheme
	return c.count(func(r *Report) bool { return slices.Contains(s.Groups, r.Group) }) >= s.Code.Needed(len(s.Groups))
}

// MayBeTorn reports whether the record looks like a failed upload, although it may merely have been converted between two of the
// reports. Such a census is valid only if a second census gets the same reports.
func (c *Census) MayBeTorn() bool {
	return c.Scheme.IsRecoding() && c.Fulls() == 0 && c.isIncomplete(c.Scheme.Code) && !mutant.On(mutant.TornCensusTrusted)
}

// Replacement is one write of a conversion.
type Replacement struct {
	Group    foci.Group
	From, To record.Shard
}

// RecodeSteps returns the writes of each step. It returns nil if fewer than m+1 positions hold the record.
//
// Step 3 is left out unless the conversion itself writes every shard. Without step 3, the replicas shrink their copies
// by the usual rule, which waits for missing shards and verifies the existing shards.
func (c *Census) RecodeSteps(e *record.Entry) [][]Replacement {
	s := c.Scheme
	var copies, shards, shrinks []Replacement
	lacking := int(s.Code.Parity) + 1 - c.count(func(r *Report) bool { return r.HasFull() && slices.Contains(s.Groups, r.Group) })
	if mutant.On(mutant.RecodedWithFewerCopies) {
		lacking--
	}
	writesAll := true
	others := slices.DeleteFunc(slices.Clone(c.Groups), func(g foci.Group) bool { return slices.Contains(s.Groups, g) })
	for _, g := range slices.Concat(s.CopyOrder(e), others) {
		r, want := c.reportOf(g), s.ShardOf(g)
		hasPosition := want.Form == record.FormShard
		switch {
		case !r.Held || r.Damaged:
			writesAll = writesAll && !hasPosition
		case r.HasFull():
			shrinks = append(shrinks, Replacement{Group: g, To: want})
		case hasPosition && lacking > 0:
			lacking--
			copies = append(copies, Replacement{Group: g, From: r.Shard})
			shrinks = append(shrinks, Replacement{Group: g, To: want})
		case r.Shard == want:
			writesAll = writesAll && !hasPosition
		default:
			shards = append(shards, Replacement{Group: g, From: r.Shard, To: want})
		}
	}
	switch {
	case lacking > 0:
		return nil
	case !writesAll && !mutant.On(mutant.RecodedCopiesShrunkEarly):
		return [][]Replacement{copies, shards}
	}
	return [][]Replacement{copies, shards, shrinks}
}

// reportOf returns a group's report. The result is zero if the group has not responded.
func (c *Census) reportOf(g foci.Group) Report {
	if at := slices.IndexFunc(c.Reports, func(r Report) bool { return r.Group == g }); at >= 0 {
		return c.Reports[at]
	}
	return Report{}
}

var (
	errFormChanged = foci.Errorf(foci.PreconditionFailed, "the replica does not hold the record in the form that the conversion has found")
	errOtherCode   = foci.Errorf(foci.PreconditionFailed, "the replica holds the chunk in another erasure code")
)

// CheckReplacement returns an error if a replica must refuse the write s because of its stored form of the record. The argument
// isHeld reports whether the replica has the record at all.
func CheckReplacement(held record.Shard, isHeld bool, s *wire.Store) error {
	switch sent := s.Record.Shard; {
	case s.Recode && !isHeld:
		return errFormChanged
	case s.Recode && held != s.From && !held.Satisfies(sent) && !mutant.On(mutant.RecodeIgnoresMismatch):
		return errFormChanged
	case !isHeld, s.Repair, s.Reform, sent.Form != record.FormShard, held.IsFull(), held.Form.IsLossMarker():
	case held.Code != sent.Code && !mutant.On(mutant.WriteMixesCodes): // If a resent chunk is refused, its writer falls back to full copies.
		return errOtherCode
	}
	return nil
}
