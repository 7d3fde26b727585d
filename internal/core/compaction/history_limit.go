package compaction

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// HistoryLimit specifies how much of an object's history is kept. The settings and the stored formats call it "retention".
// History consists of the records that a newer base has replaced.
type HistoryLimit struct {
	Versions int           `json:"versions"` // Versions is the number of earlier bases to keep, each with its appends.
	Age      time.Duration `json:"age_ns"`   // Age is how long history is kept, measured from the timestamp of the base that replaced it.
}

// DefaultAge is the Age that applies unless another is configured.
const DefaultAge = time.Minute

// MaxVersions bounds Versions.
const MaxVersions = 1 << 10

// Cut finds the version below which an object's history may be dropped. The caller adds the
// object's transactions in version order.
type Cut struct {
	until int64          // until is the age cutoff. History is old enough to drop if the base that replaced it has this timestamp or an earlier one.
	keep  int            // keep is the number of bases to keep, including the current base.
	bases []foci.Version // bases holds the newest bases, oldest first. Its length is at most Cut.keep.
	last  int64          // last is the latest timestamp at which a base counts toward the history limit. Zero means that all bases count.
	at    foci.Version
	// counted is the oldest base that would be kept if the object's versions were deleted. It is zero unless
	// the history limit counts bases and the object has versions.
	counted foci.Version
	Fenced
}

// Cut returns a Cut for one object. now is the current time in nanoseconds since 1970.
func (r HistoryLimit) Cut(now int64) Cut {
	return CutAt(now-int64(r.Age), r.Versions)
}

// CutAt returns a Cut that drops the history that was replaced at or before the given time, while
// keeping the given number of earlier versions.
func CutAt(until int64, versions int) Cut {
	return Cut{until: until, keep: min(versions, MaxVersions) + 1}
}

// Add processes the object's next transaction, in version order.
func (c *Cut) Add(e *record.Entry) {
	c.Fenced.Add(e)
	if !e.Op.IsBase() {
		return
	}
	if e.Op == record.OpChunk { // earlier records of a chunk are never read
		c.at = e.Version
		return
	}
	if c.last != 0 && e.Version.Time > c.last {
		return
	}
	if e.Op.IsVersioned() && c.keep > 1 && len(c.bases) > 0 && c.counted.IsZero() {
		c.counted = c.bases[0]
	}
	if len(c.bases) == c.keep {
		c.bases = append(c.bases[:0], c.bases[1:]...)
	}
	c.bases = append(c.bases, e.Version)
	if len(c.bases) == c.keep && (c.bases[0].Time <= c.until || mutant.On(mutant.YoungHistory)) {
		c.at = c.bases[0]
	}
}

// Settled reports whether [Cut.Version] is final. Later transactions cannot change it once the
// oldest base to keep is too recent for its history to be dropped.
func (c *Cut) Settled() bool { return len(c.bases) == c.keep && c.bases[0].Time > c.until }

// Version returns the base below which transactions may be dropped, or zero if there is none.
// Call it after all transactions have been added.
func (c *Cut) Version() foci.Version { return c.at }

// Reach returns a Reach for one segment. Call it after all transactions have been added.
func (c *Cut) Reach() Reach { return Reach{cut: c.at, fenced: c.Fenced.At, counted: c.counted} }

// Fenced finds the record that holds an object's fencing tokens, which compaction must keep. Usually that record is the
// current base. After a range transfer the record can be in the history, below a base without tokens.
type Fenced struct {
	At foci.Version // At is the record's version, or zero if there is no such record.
}

// Add processes the object's next transaction, in version order.
func (f *Fenced) Add(e *record.Entry) {
	switch {
	case e.Op.IsFenced():
		f.At = e.Version
	case e.Op.IsBallot(): // the earlier fenced record did not take effect, or this later ballot would carry its tokens
		f.At = foci.Version{}
	}
}

// Reach decides which of an object's records in one segment may be dropped. The caller adds the
// object's transactions below the cut in version order, so that Reach can find the oldest
// transaction that will remain after the segment is deleted.
type Reach struct {
	cut        foci.Version
	fenced     foci.Version
	counted    foci.Version
	oldestKept foci.Version
	hasKept    bool

	base        foci.Version          // base is the newest base so far.
	staleTokens bool                  // staleTokens reports that a fenced record will remain, and that no later ballot has been added yet.
	separators  map[foci.Version]bool // separators holds the bases that must be kept as long as any older record remains.
}

// Add processes the next transaction. The inSegment argument reports whether the transaction is in the
// segment.
func (r *Reach) Add(e *record.Entry, inSegment bool) {
	remains := !inSegment || !r.droppable(e)
	if !r.hasKept && e.Op != record.OpVoid && e.Version != r.fenced && remains { // a void record holds no content
		r.oldestKept, r.hasKept = e.Version, true
	}
	if e.Op.IsBase() {
		r.base = e.Version
		if !r.counted.IsZero() && !e.Version.Less(r.counted) {
			r.addSeparator()
		}
	}
	switch {
	case e.Op.IsFenced():
		r.staleTokens = r.staleTokens || remains
	case e.Op.IsBallot() && r.staleTokens:
		r.staleTokens = false
		r.addSeparator()
	case e.Op == record.OpAppend && remains:
		r.addSeparator()
	}
}

func (r *Reach) addSeparator() {
	if r.separators == nil {
		r.separators = map[foci.Version]bool{}
	}
	r.separators[r.base] = true
}

// droppable reports whether a record is below the cut and not protected. The record with the
// fencing tokens is protected. Void records are protected too, because another group may still hold
// the voided version.
func (r *Reach) droppable(e *record.Entry) bool {
	return e.Version.Less(r.cut) && e.Version != r.fenced && (!e.Op.Voids() || mutant.On(mutant.VoidForgotten))
}

// Waits reports whether a transaction is kept only because an older transaction remains.
func (r *Reach) Waits(e *record.Entry) bool { return r.droppable(e) && !r.Drops(e) }

// Drops reports whether a transaction may be dropped with the segment. Three kinds of base are kept
// while an older record remains:
//
//   - A base with a remaining append. The append would otherwise attach to the older record.
//   - The first unfenced ballot above a fenced record. It shows that the record's tokens do not apply.
//   - A base that would count toward the history limit again if the object's versions were deleted. Without the base,
//     the cut would move back to the older record, and readers would trust a history with gaps.
func (r *Reach) Drops(e *record.Entry) bool {
	if !r.droppable(e) {
		return false
	}
	return !r.separators[e.Version] || !r.hasKept || e.Version.Less(r.oldestKept) || mutant.On(mutant.BaseBeforeOlder)
}
