package erasure

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Census lists the forms in which the replicas hold one record. All reports belong to one layout epoch.
type Census struct {
	Epoch   foci.Epoch
	Scheme  *Scheme      // Scheme is the bucket's erasure coding in that epoch.
	Groups  []foci.Group // Groups are the bucket's groups in that epoch.
	Reports []Report     // Reports has at most one entry for each group.
}

// Report is the response of one complete replica.
type Report struct {
	Group   foci.Group
	Backend foci.BackendID // Backend is zero unless the replica is a former owner.
	wire.Inspected
}

// HasFull reports whether the replica holds a readable full copy.
func (r *Report) HasFull() bool { return r.Held && !r.Damaged && r.Shard.IsFull() }

// HasShard reports whether the replica holds a readable shard.
func (r *Report) HasShard() bool { return r.Held && !r.Damaged && r.Shard.Form == record.FormShard }

func (c *Census) count(f func(*Report) bool) (n int) {
	for i := range c.Reports {
		if f(&c.Reports[i]) {
			n++
		}
	}
	return n
}

// Fulls returns the number of readable full copies.
func (c *Census) Fulls() int { return c.count((*Report).HasFull) }

// Spare returns how many more of the reported replicas may fail before the record cannot be read. The result is
// negative if the record cannot be read now.
func (c *Census) Spare() int {
	fulls := c.Fulls()
	spare := fulls - 1
	for i := range c.Reports {
		if r := &c.Reports[i]; r.HasShard() {
			spare = max(spare, fulls+c.positions(r.Shard.Code)-int(r.Shard.Code.Data))
		}
	}
	return spare
}

// positions returns the number of different readable shards of a code.
func (c *Census) positions(code record.Code) (n int) {
	var seen [foci.MaxGroups]bool
	for i := range c.Reports {
		if r := &c.Reports[i]; r.HasShard() && r.Shard.Code == code && !seen[r.Shard.Position] {
			seen[r.Shard.Position] = true
			n++
		}
	}
	return n
}

// IsCovered reports whether every position but that of group g has its shard or a full copy.
func (c *Census) IsCovered(g foci.Group) bool {
	return c.Scheme != nil && c.covers(c.Scheme.Groups, g)
}

// covers reports whether each of the groups, other than the group except, has its shard or a full copy.
func (c *Census) covers(groups []foci.Group, except foci.Group) bool {
	return !slices.ContainsFunc(groups, func(other foci.Group) bool {
		return other != except && c.count(func(r *Report) bool {
			return r.Group == other && (r.HasFull() || r.HasShard() && r.Shard == c.Scheme.ShardOf(other))
		}) == 0
	})
}

// Outnumbers reports whether the shards outside the given groups suffice to decode the record. In a bucket with object lock,
// a full copy may replace the wrong shards only if Outnumbers is true, because a client can forge one replica's copy.
func (c *Census) Outnumbers(wrong []foci.Group) bool {
	return c.count(func(r *Report) bool { return r.HasShard() && !slices.Contains(wrong, r.Group) }) >= int(c.Scheme.Code.Data)
}

// rulesOutFulls reports whether enough replicas have responded, and none of them holds a full copy. The record then has
// too few full copies to satisfy invariant 1 by full copies alone. Responses from a quorum are normally enough, but a
// wide code needs responses from all but m groups.
//
// While the bucket's groups change, all full copies may be in the groups of [Scheme.Keep], so enough of those groups must also
// respond. This condition ends when one of those groups has left the bucket, because the new groups then hold full copies.
func (c *Census) rulesOutFulls() bool {
	hasLeft := func(g foci.Group) bool { return !slices.Contains(c.Groups, g) }
	if s := c.Scheme; s != nil && (s.State == Growing || s.State == Leaving) && !slices.ContainsFunc(s.Keep, hasLeft) {
		if n := len(s.Keep); c.count(func(r *Report) bool { return slices.Contains(s.Keep, r.Group) }) <= n-foci.Quorum.Need(n) {
			return false
		}
	}
	needed := foci.Quorum.Need(len(c.Groups))
	if c.Scheme.HasTwoCodes() {
		if !c.hasEnoughPositions() || c.Scheme.IsRecoding() && !c.underOldCode().hasEnoughPositions() && !mutant.On(mutant.OldCopiesRuledOut) {
			return false
		}
	} else if c.Scheme.IsWide() && !mutant.On(mutant.FullsRuledOutByQuorum) {
		needed = max(needed, len(c.Groups)-int(c.Scheme.Code.Parity))
	}
	return len(c.Reports) >= needed && c.count(func(r *Report) bool { return r.Held && r.Shard.IsFull() }) == 0
}

// IsUnneeded reports whether no reader can need a record that cannot be decoded. That is true of a chunk that was freed
// or never acknowledged. It is also true of an object's record that has been replaced and partly dropped. The entry is
// a shard or stub of the record.
func (c *Census) IsUnneeded(e *record.Entry) bool {
	incomplete := c.isIncomplete(e.Shard.Code)
	if e.Op == record.OpChunk {
		return c.count(func(r *Report) bool { return r.Replaced }) > 0 || incomplete && c.rulesOutFulls()
	}
	n := len(c.Groups)
	return incomplete && c.rulesOutFulls() && c.count(func(r *Report) bool { return r.Replaced || r.Unknown }) > n-foci.Quorum.Need(n)
}

// isIncomplete reports whether the record cannot have been reduced to shards alone. The last full copies shrink only
// once every position holds the record. If even one position has never stored the record, those copies therefore cannot
// have shrunk. The argument is the code of the replica's own shard or stub.
func (c *Census) isIncomplete(own record.Code) bool {
	switch s := c.Scheme; {
	case !s.reliesOnShards():
		return true
	case s.IsRecoding():
		return c.hasGap() && (c.underOldCode().hasGap() || mutant.On(mutant.OldCodeForgotten))
	default:
		return c.hasGap() || own != s.Code && c.positions(s.Code) == 0
	}
}

// hasGap reports whether a position has never stored the record in the scheme's code.
func (c *Census) hasGap() bool { return c.count(c.neverStored) > 0 }

// neverStored reports whether a replica shows that its position has never stored the record. A replica that holds
// another position's shard counts too, because such a shard is left over from an earlier coding of the bucket.
func (c *Census) neverStored(r *Report) bool {
	if c.Scheme.ShardOf(r.Group).Form.IsStub() && !mutant.On(mutant.StubTakenAsGap) { // The group has no position.
		return false
	}
	return !r.Held || r.Shard.Form == record.FormUnwritten || r.HasShard() && r.Shard != c.Scheme.ShardOf(r.Group)
}

// DecodeError returns the error for a requester whose record could not be decoded because of err. The error is Gone if no reader
// can need the record. It is never NotFound, from which the requester would conclude that the record does not exist.
func (c *Census) DecodeError(e record.Entry, err error) error {
	if e.Shard.IsFull() && c.Scheme != nil { // The response to a fetch does not say which form the replica holds.
		e.Shard.Code = c.Scheme.Code
	}
	switch {
	case c.Spare() < 0 && c.IsUnneeded(&e):
		return foci.Errorf(foci.Gone, "version %v was dropped, or was never written completely", e.Version)
	case foci.KindOf(err) == foci.NotFound:
		return foci.Errorf(foci.NoQuorum, "version %v cannot be decoded: %v", e.Version, err)
	}
	return err
}
