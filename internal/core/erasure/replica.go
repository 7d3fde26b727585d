package erasure

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Replica is one backend's view of a record.
type Replica struct {
	Group foci.Group
	Entry record.Entry // Entry has the form that the backend holds.
	// Merging reports that the backend is taking over the record's token range, and has copied the range from enough
	// former owners that have sealed it. The census must then include the former owner in the backend's group, if that
	// owner is available.
	Merging bool
	// OtherMerges counts the bucket's other groups whose owner of the record is merging too. Those owners cannot respond.
	OtherMerges int
}

// Action is the next step for a record on one replica.
type Action uint8

// The results of [Replica.Decide].
const (
	// Keep means that the record has the right form.
	Keep Action = iota
	// Wait means that too few replicas have the record or have responded. Try again later.
	Wait
	// Shrink replaces the full copy by the result of [Replica.Shrink].
	Shrink
	// TakeShard gets the replica's shard: from the former owner, from a full copy, or by decoding.
	TakeShard
	// TakeFull gets a full copy: from another replica, or by decoding.
	TakeFull
	// Abandon replaces the record by a stub of the form [record.FormUnwritten]. The replica holds a stub already.
	Abandon
	// Ignore means that the record is in the wrong form, but cannot be decoded and is not needed.
	Ignore
	// TakeOldShard is like TakeShard, for a record that still has the old code of a conversion.
	TakeOldShard
	// Recode gets a full copy, and converts the record on all replicas; see [Census.RecodeSteps].
	Recode
)

// Form returns the form that a replica in group g needs for the action. The replica can make a stub without a read.
func (a Action) Form(s *Scheme, g foci.Group) record.Shard {
	switch a {
	case Shrink, TakeShard:
		return s.ShardOf(g)
	case TakeOldShard:
		return s.Reverse().ShardOf(g)
	}
	return record.Shard{}
}

// Blocks reports whether a move, a stage of the bucket's conversion or an expansion must wait while a record needs this
// action.
func (a Action) Blocks() bool { return a != Keep && a != Ignore }

// HasWork reports whether the record's form may have to change under a scheme.
func (r *Replica) HasWork(s *Scheme) bool {
	switch held := r.Entry.Shard; {
	case held.IsFull():
		return s.Codes(&r.Entry) && s.IsCoding() && s.keepsShards(r.Group) && !r.Merging
	case held.Form.IsStub() && !r.fits(s):
		return !r.Merging || !mutant.On(mutant.MovedWithStubs)
	default:
		return !r.fits(s) || s.wantsCopies(&r.Entry) || r.Merging && !mutant.On(mutant.MovedShardTrusted)
	}
}

// fits reports whether the replica holds a shard or stub that it may keep.
func (r *Replica) fits(s *Scheme) bool {
	return s.keepsShards(r.Group) && r.Entry.Shard == s.ShardOf(r.Group)
}

// Decide returns the next step. The census includes the replica itself, unless the replica is merging.
func (r *Replica) Decide(c *Census) Action {
	s, held := c.Scheme, r.Entry.Shard
	switch {
	case !r.HasWork(s):
		return Keep
	case held.IsFull() && (c.IsCovered(r.Group) || r.isSurplus(c) || mutant.On(mutant.ShrunkUncovered)):
		return Shrink
	case held.IsFull():
		return Wait
	case s.IsRecoding() && !mutant.On(mutant.RecodedOneByOne):
		return r.decideRecoding(c)
	case r.fits(s) && r.Merging: // A move does not wait until the shards of a small record have been replaced by full copies.
		return r.verifyMoved(c)
	case c.Spare() < 0 && !r.formerHas(c):
		return r.GiveUp(c)
	case s.wantsCopies(&r.Entry) && c.Spare() >= 0:
		return TakeFull
	case r.mayHoldShard(c):
		return TakeShard
	}
	return TakeFull
}

// formerHas reports whether the token range's former owner holds the shard that the replica needs.
func (r *Replica) formerHas(c *Census) bool {
	return c.Scheme.keepsShards(r.Group) && c.count(func(f *Report) bool {
		return !f.Backend.IsZero() && f.Held && !f.Damaged && f.Shard == c.Scheme.ShardOf(r.Group)
	}) > 0
}

// mayHoldShard reports whether a shard is enough, because no acknowledged write depends on a full copy in the replica's group.
func (r *Replica) mayHoldShard(c *Census) bool {
	s := c.Scheme
	if !s.keepsShards(r.Group) {
		return false
	}
	return r.formerHas(c) || r.missedWrite(s) || c.IsCovered(r.Group) || c.rulesOutFulls() || s.growsByShards(r.Group) && s.mayGrowWithout(r.Group, c)
}

// verifyMoved returns the action for a shard that a move has copied. The former owner may have replaced the shard by a full copy afterwards,
// which a comparison of digests does not show.
func (r *Replica) verifyMoved(c *Census) Action {
	switch {
	case r.mayHoldShard(c):
		return Keep
	case c.Fulls() > 0:
		return TakeFull
	case c.count(func(o *Report) bool { return o.Group != r.Group && !(o.Held && o.Shard.IsFull()) })+r.OtherMerges == len(c.Groups)-1:
		// If a full copy exists at all, it is on another merging replica, which keeps it. Waiting for those replicas
		// would make the merges wait for each other.
		return Keep
	}
	return Wait
}

// GiveUp returns the action for a shard or stub whose record cannot be decoded. Call it if TakeShard or TakeFull has failed with
// [ErrUndecodable]. The result is Wait, Abandon or Ignore.
func (r *Replica) GiveUp(c *Census) Action {
	switch form := r.Entry.Shard.Form; {
	case form == record.FormShard && mutant.On(mutant.AbandonedDropped):
		return Abandon
	case !c.IsUnneeded(&r.Entry) && !mutant.On(mutant.AbandonedUnproven):
		return Wait
	case form == record.FormMissing:
		return Abandon
	}
	return Ignore
}

// Shrink returns the replica's shard of its verified full copy. The census must have the checksums of the shards. If the
// checksum of another replica's shard is wrong, Shrink returns the groups of those replicas instead. The caller must
// then keep the full copy, and send it to those groups.
func (r *Replica) Shrink(full *record.Record, c *Census) (shard record.Record, wrong []foci.Group) {
	own := c.Scheme.ShardOf(r.Group)
	if c.count((*Report).HasShard) == 0 || mutant.On(mutant.ShrunkUnverified) {
		return Derive(full, own), nil
	}
	shards := Encode(full, own.Code, nil)
	for i := range c.Reports {
		if other := &c.Reports[i]; other.HasShard() && other.Shard.Code == own.Code && other.Sum != shards[other.Shard.Position].ShardSum() {
			wrong = append(wrong, other.Group)
		}
	}
	return Select(shards, own), wrong
}
