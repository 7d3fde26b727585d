package mirrorplan

import (
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// A failback brings the changes that were made at the destination back into the source. Its plans keep these invariants:
//
//  1. A plan drops a version from the source only if that version has "arrived": the destination has certainly had it.
//     Any other version may be missing at the destination merely because it was never copied.
//  2. A plan fetches no copy whose version the source already has. Nor does it fetch a copy that the mirror has kept
//     after the source deleted the version.
//  3. After the plan, a read of the source returns what a read of the destination returns, unless the source has a
//     newer write that has not arrived at the destination.
//  4. Once all of its steps are done, the next plan is empty.

// Local is a version or a delete marker in the source of a failback.
type Local struct {
	ID     foci.Version
	Marker bool
	// Written is when the content last changed, in ns since 1970.
	Written int64
	// Arrived reports that the destination has certainly had this version.
	Arrived bool
	// Restored reports that the content comes from a backup, and that an unversioned destination has a newer copy.
	Restored bool
}

// Remote is a version or a delete marker at the destination of a failback.
type Remote struct {
	Marker bool
	// Holds is the index of the source's version that this copy is known to hold, or -1.
	Holds int
	// Own reports that the mirror seems to have written the copy, and that the source has not lost the copied version.
	Own bool
	// ID is the ID that the version should get in the source, or zero if any ID will do.
	ID foci.Version
	// High is the copy's [Stamp.High], if Own is set.
	High foci.Version
	// Written is when the content was written, in ns since 1970. An S3 store rounds it down to a second.
	Written int64
}

// Failback is the state of one key on both sides.
type Failback struct {
	// Source and Copies are ordered oldest first.
	Source []Local
	Copies []Remote
	// Exact reports that the destination keeps the source's IDs. Every [Remote.ID] is then set, and Holds is known for delete
	// markers too.
	Exact bool
	// Revives makes the plan restore a version that the source has deleted, if its copy is current at the destination.
	Revives bool
	// Overwrite lets the destination win a conflict.
	Overwrite bool
	// Arrived is a time before which only the mirror wrote to the destination. Now is a time that precedes the read of
	// the destination. Both are in ns since 1970.
	Arrived, Now int64
}

// Fetch adds a version or a delete marker of the destination to the source.
type Fetch struct {
	Copy int // Copy is an index of Failback.Copies.
	// ID is the ID in the source. If its nonce is zero, the caller chooses the nonce. [Failback.PlanCurrent] sets no ID.
	ID foci.Version
}

// FailbackPlan is the result of comparing a key for a failback.
type FailbackPlan struct {
	// Fetches must be performed in order, and before the drops.
	Fetches []Fetch
	// Drops lists the indexes of the source's versions that were deleted at the destination.
	Drops []int
	// Pairs lists the copies that hold a version or a delete marker of the source, oldest copy first.
	Pairs []Pair
	// Unsent reports that the source has a write that may never have reached the destination. The plan leaves that
	// write alone.
	Unsent bool
	// Conflict reports that both sides have replaced the content, and that the source did so last.
	Conflict bool
	// Reverts reports that the fetch of [Failback.PlanCurrent] replaces the source's content with older content. Either
	// a client has made the older content current by deleting newer versions, or the destination has lost the newer
	// copy.
	Reverts bool
}

// PlanCurrent compares only the current versions. It applies if either side keeps no versions.
func (f *Failback) PlanCurrent() (p FailbackPlan) {
	s, c := len(f.Source)-1, len(f.Copies)-1
	hasLocal, hasRemote := s >= 0 && !f.Source[s].Marker, c >= 0 && !f.Copies[c].Marker
	fetch := false
	switch {
	case !hasRemote && !hasLocal:
	case !hasRemote && f.Source[s].Arrived:
		p.Drops = []int{s}
	case !hasRemote:
		p.Unsent = true
	case !hasLocal:
		fetch = !f.Copies[c].Own || f.Revives
	case f.Copies[c].Holds == s:
		p.Pairs = []Pair{{Source: s, Copy: c}}
	case f.Source[s].Restored: // The write is later than the copy, but its content is older.
		fetch = true
	case f.Source[s].Arrived:
		fetch, p.Reverts = true, f.Copies[c].Own || f.Copies[c].latest() < f.Source[s].Written
	case f.Copies[c].Own:
		p.Unsent = true
	default:
		fetch = f.Overwrite || f.Copies[c].Written > f.Source[s].Written
		p.Conflict = !fetch
	}
	if fetch {
		p.Fetches = []Fetch{{Copy: c}}
	}
	return p
}

// role classifies a copy for the failback plan.
type role uint8

const (
	ignored role = iota // the mirror wrote the copy, and the source does not need it
	paired              // the copy holds a version of the source
	fresh               // the source needs the copy
)

// returner makes a [FailbackPlan].
type returner struct {
	*Failback
	FailbackPlan
	roles   []role // roles has one element for each copy.
	holds   []int  // holds has the index of the source's version for each paired copy.
	held    []bool // held reports for each version whether a copy holds it.
	dropped []bool
}

// Plan compares all versions.
func (f *Failback) Plan() FailbackPlan {
	r := returner{
		Failback: f, roles: make([]role, len(f.Copies)), holds: make([]int, len(f.Copies)),
		held: make([]bool, len(f.Source)), dropped: make([]bool, len(f.Source)),
	}
	if f.Exact {
		r.matchExact()
	} else {
		r.matchInOrder()
	}
	r.findDrops()
	r.chooseIDs()
	r.fixCurrent()
	for i, role := range r.roles {
		if role == paired {
			r.Pairs = append(r.Pairs, Pair{Source: r.holds[i], Copy: i})
		}
	}
	return r.FailbackPlan
}

func (r *returner) pair(i, version int) {
	r.roles[i], r.holds[i], r.held[version] = paired, version, true
}

func (r *returner) matchExact() {
	for i, c := range r.Copies {
		switch {
		case c.Holds >= 0:
			r.pair(i, c.Holds)
		case !c.Own:
			r.roles[i] = fresh
		}
	}
}

// findDrops finds the versions that once reached the destination and are missing there now.
func (r *returner) findDrops() {
	for j, v := range r.Source {
		switch {
		case r.held[j]:
		case !v.Arrived:
			r.Unsent = true
		case !v.Marker || r.Exact || r.hidesCopy(j):
			r.dropped[j] = true
			r.Drops = append(r.Drops, j)
		}
	}
}

// hidesCopy reports whether the source's delete marker j would hide a copy. Only then is the destination certain to
// have stored the marker. MinIO ignores a marker that hides nothing.
func (r *returner) hidesCopy(j int) bool {
	return j > 0 && (r.dropped[j-1] || r.held[j-1] && !r.Source[j-1].Marker)
}

// lastInSecond is added to a time that was rounded down to a second. The sum is the latest time that a listing shows as
// the same second.
const lastInSecond = int64(time.Second - time.Millisecond)

// latest returns the latest time at which a copy can have been written.
func (c *Remote) latest() int64 {
	if c.Written%int64(time.Second) != 0 {
		return c.Written
	}
	return c.Written + int64(time.Second) - 1
}

// chooseIDs assigns source IDs to the copies that must be fetched. The IDs preserve the destination's order, and where
// possible their timestamps are the times at which the copies were written.
func (r *returner) chooseIDs() {
	ceilings := r.ceilings()
	var previous, arrived int64
	for _, v := range r.Source {
		if v.Arrived {
			arrived = max(arrived, v.ID.Time)
		}
	}
	for i, c := range r.Copies {
		if r.roles[i] == paired {
			previous = max(previous, r.Source[r.holds[i]].ID.Time)
		}
		if r.roles[i] != fresh {
			previous = max(previous, c.High.Time)
			continue
		}
		id := c.ID
		switch at := max(c.Written+lastInSecond, previous+1); {
		case r.Exact || id.Time > previous:
		case ceilings[i] == math.MaxInt64:
			id = foci.Version{Time: max(at, arrived+1)}
		case at < ceilings[i]:
			id = foci.Version{Time: at}
		default:
			id = foci.Version{Time: max(previous+1, ceilings[i]-int64(time.Millisecond))}
		}
		previous = id.Time
		r.Fetches = append(r.Fetches, Fetch{Copy: i, ID: id})
	}
}

// ceilings returns, for each copy, the ID timestamp of the nearest newer copy that already has an ID, or math.MaxInt64.
func (r *returner) ceilings() []int64 {
	all, next := make([]int64, len(r.Copies)), int64(math.MaxInt64)
	for i, c := range slices.Backward(r.Copies) {
		all[i] = next
		switch {
		case r.roles[i] == paired:
			next = r.Source[r.holds[i]].ID.Time
		case r.roles[i] == fresh && !c.ID.IsZero():
			next = c.ID.Time
		}
	}
	return all
}

// fixCurrent fetches the destination's current version once more if it would not be current in the source otherwise. That
// happens after a client has deleted the versions above a copy that the mirror keeps.
func (r *returner) fixCurrent() {
	last := len(r.Copies) - 1
	if last < 0 || r.roles[last] == fresh {
		return
	}
	top := len(r.Source) - 1 // The variable top becomes the index of the source's current version, or -1.
	for top >= 0 && r.dropped[top] {
		top--
	}
	live, newest := false, int64(0)
	if top >= 0 {
		live, newest = !r.Source[top].Marker, r.Source[top].ID.Time
	}
	if n := len(r.Fetches); n > 0 && r.Fetches[n-1].ID.Time > newest {
		top, live, newest = -1, !r.Copies[r.Fetches[n-1].Copy].Marker, r.Fetches[n-1].ID.Time
	}
	needed := r.Revives
	switch {
	case top >= 0 && !r.held[top] && !r.Source[top].Arrived:
		return
	case r.Copies[last].Marker:
		needed = live
	case r.roles[last] == paired:
		needed = r.holds[last] != top
	}
	if !needed {
		return
	}
	if n := len(r.Source); n > 0 {
		newest = max(newest, r.Source[n-1].ID.Time) // The caller may be unable to drop that version.
	}
	r.roles[last] = fresh
	r.Fetches = append(r.Fetches, Fetch{Copy: last, ID: foci.Version{Time: max(newest+1, r.Now)}})
}
