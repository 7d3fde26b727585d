package promise

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// doubtOf returns the version up to which an object's records are in doubt (see [Heir]), or zero.
func doubtOf(all []wire.Doubt, id foci.ID) foci.Version {
	p := id.Prefix()
	i, _ := slices.BinarySearchFunc(all, p, func(d wire.Doubt, p uint64) int { return cmp.Compare(d.Last, p) })
	if i == len(all) || p < all[i].First {
		return foci.Version{}
	}
	return all[i].Until
}

// join sorts token ranges with unconfirmed records ([wire.Doubt]) in place and merges overlapping
// ranges, keeping the later version. If more ranges remain than the given limit, it also merges the
// closest neighbours. That bounds memory, at the cost of confirming some content unnecessarily.
func join(all []wire.Doubt, most int) []wire.Doubt {
	slices.SortFunc(all, func(a, b wire.Doubt) int { return cmp.Compare(a.First, b.First) })
	all = joinWithin(all, 0)
	if len(all) <= most {
		return all
	}
	gaps := make([]uint64, 0, len(all)-1)
	for i := range all[1:] {
		gaps = append(gaps, all[i+1].First-all[i].Last)
	}
	slices.Sort(gaps)
	return joinWithin(all, gaps[len(all)-most-1])
}

// joinWithin merges sorted token ranges that are no further apart than the given gap.
func joinWithin(all []wire.Doubt, gap uint64) []wire.Doubt {
	joined := all[:0]
	for _, d := range all {
		if n := len(joined); n > 0 && d.First <= joined[n-1].Last+min(gap, math.MaxUint64-joined[n-1].Last) {
			last := &joined[n-1]
			last.Last, last.Until = max(last.Last, d.Last), later(last.Until, d.Until)
			continue
		}
		joined = append(joined, d)
	}
	return joined
}

// Heir tracks, during a range transfer, the objects for which the new owner has a record that an
// old owner lacks. If that old owner promised a newer ballot, a compare-and-set may have assumed
// that the record can never take effect. That compare-and-set did not know about the new owner's
// copy, so the record is in doubt.
//
// Records that an old owner accepts after its transfer is complete do not matter here.
type Heir struct {
	// Promised holds what each old owner had promised when it finished transferring some token
	// ranges. The caller must restore it after a restart.
	Promised []wire.Doubt
	found    []wire.Doubt
}

// Given records that an old owner has transferred everything in ranges, and records the ballot that
// this owner had promised.
func (h *Heir) Given(ranges []wire.TokenRange, promised foci.Version) {
	if promised.IsZero() {
		return
	}
	for _, a := range ranges {
		h.Promised = append(h.Promised, wire.Doubt{TokenRange: a, Until: promised})
	}
	h.Promised = join(h.Promised, wire.MaxDoubts)
}

// Brought records the arrival of a new record. Every old owner that finished its transfer
// earlier lacked this record.
func (h *Heir) Brought(id foci.ID, e *record.Entry) {
	if until := doubtOf(h.Promised, id); !until.Less(e.Version) && e.Op != record.OpChunk {
		h.doubt(id, until)
	}
}

// Lacks records that an old owner lacks part of the content that this backend has.
func (h *Heir) Lacks(id foci.ID, here *record.ReplicaState, promised foci.Version) {
	if !promised.Less(here.Base) && here.BaseOp != record.OpChunk {
		h.doubt(id, promised)
	}
}

func (h *Heir) doubt(id foci.ID, until foci.Version) {
	if len(h.found) == 2*wire.MaxDoubts {
		h.found = join(h.found, wire.MaxDoubts)
	}
	h.found = append(h.found, doubtAbout(id, until))
}

func doubtAbout(id foci.ID, until foci.Version) wire.Doubt {
	return wire.Doubt{TokenRange: wire.TokenRange{First: id.Prefix(), Last: id.Prefix()}, Until: until}
}

// reached deletes each per-object promise that is redundant because low, the promise for all
// objects, is at least as high. If such an object has inherited records, reached adds a
// [wire.Doubt] for the object to the given list. It returns the new list.
func reached(ahead map[foci.ID]Ahead, low foci.Version, doubts []wire.Doubt) []wire.Doubt {
	doubts = slices.Clone(doubts)
	maps.DeleteFunc(ahead, func(id foci.ID, a Ahead) bool {
		gone := !low.Less(a.Ballot)
		if gone && !a.Taken.IsZero() {
			doubts = append(doubts, doubtAbout(id, a.Taken))
		}
		return gone
	})
	return join(doubts, wire.MaxDoubts)
}

// contains reports whether an ID is in the given ranges, which must be in ascending order.
func contains(ranges []wire.TokenRange, id foci.ID) bool {
	i, found := slices.BinarySearchFunc(ranges, id.Prefix(), func(a wire.TokenRange, p uint64) int { return cmp.Compare(a.Last, p) })
	return found || i < len(ranges) && ranges[i].First <= id.Prefix()
}
