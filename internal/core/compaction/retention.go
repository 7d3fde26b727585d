package compaction

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Retention says how much of an object's history is kept: what a newer base has
// replaced.
type Retention struct {
	Versions int           // bases before the current one, each with its appends
	Age      time.Duration // history is kept for this long after it was replaced, by the time of the newer base
}

// DefaultAge is the Age that applies unless another is configured.
const DefaultAge = time.Minute

// MaxVersions bounds Versions.
const MaxVersions = 1 << 10

// Cut finds up to which version the history of one object may be dropped. Its
// transactions are given in version order.
type Cut struct {
	until int64          // bases up to this time have replaced their history long enough ago
	keep  int            // bases to be kept, the current one included
	bases []foci.Version // the newest ones, oldest first, at most keep
	at    foci.Version
	Fenced
}

// Cut begins with an object; now is the clock, in nanoseconds since 1970.
func (r Retention) Cut(now int64) Cut {
	return CutAt(now-int64(r.Age), r.Versions)
}

// CutAt is the cut of history that had been replaced until a time, if so many versions
// were kept.
func CutAt(until int64, versions int) Cut {
	return Cut{until: until, keep: min(versions, MaxVersions) + 1}
}

// Add takes the next transaction.
func (c *Cut) Add(e *record.Entry) {
	c.Fenced.Add(e)
	if !e.Op.IsBase() {
		return
	}
	if e.Op == record.OpChunk { // nothing reads an earlier record of a chunk
		c.at = e.Version
		return
	}
	if len(c.bases) == c.keep {
		c.bases = append(c.bases[:0], c.bases[1:]...)
	}
	c.bases = append(c.bases, e.Version)
	if len(c.bases) == c.keep && (c.bases[0].Time <= c.until || mutant.On(mutant.YoungHistory)) {
		c.at = c.bases[0]
	}
}

// Settled reports whether no later transaction changes what [Cut.Version] returns: the oldest of the bases
// that are kept is too young.
func (c *Cut) Settled() bool { return len(c.bases) == c.keep && c.bases[0].Time > c.until }

// Version is the version below which transactions may be dropped, after all have been
// added: a base, or zero.
func (c *Cut) Version() foci.Version { return c.at }

// Reach begins to judge the records of one segment, after all have been added.
func (c *Cut) Reach() Reach { return Reach{cut: c.at, fenced: c.Fenced.At} }

// Fenced finds the record that has the fencing tokens of an object in its history. Mostly there is none: the
// current base has them. A backend that took over from old owners may have a plain base above it.
type Fenced struct {
	At foci.Version // zero: there is none
}

// Add takes the next transaction.
func (f *Fenced) Add(e *record.Entry) {
	switch {
	case e.Op.IsFenced():
		f.At = e.Version
	case e.Op.IsBallot(): // it would have taken the tokens along, had the record counted
		f.At = foci.Version{}
	}
}

// Reach judges the records of one object that lie in one segment. Its transactions
// below the cut are given in version order, to find the oldest that is left when the
// segment is gone.
type Reach struct {
	cut    foci.Version
	fenced foci.Version
	left   foci.Version
	any    bool
}

// Add takes the next transaction; here says that it lies in the segment.
func (r *Reach) Add(e *record.Entry, here bool) {
	if !r.any && e.Op != record.OpVoid && e.Version != r.fenced && !(here && r.droppable(e)) { // a void is no content
		r.left, r.any = e.Version, true
	}
}

// droppable leaves out the fencing tokens, and what needs the word of all groups: what takes an earlier
// version away, which another group may still have.
func (r *Reach) droppable(e *record.Entry) bool {
	return e.Version.Less(r.cut) && e.Version != r.fenced && (!e.Op.Voids() || mutant.On(mutant.VoidForgotten))
}

// Waits reports whether a transaction stays only because of an older one.
func (r *Reach) Waits(e *record.Entry) bool { return r.droppable(e) && !r.Drops(e) }

// Drops reports whether a transaction in the segment may be dropped with it. A base stays as long as there is an older
// record, which would otherwise be taken for the content below the base's appends.
func (r *Reach) Drops(e *record.Entry) bool {
	if !r.droppable(e) {
		return false
	}
	return !e.Op.IsBase() || !r.any || e.Version.Less(r.left) || mutant.On(mutant.BaseBeforeOlder)
}
