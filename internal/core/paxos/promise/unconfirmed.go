package promise

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// unconfirmedUntil returns the version up to which an object's records are unconfirmed (see
// [TransferTracker]), or zero.
func unconfirmedUntil(all []wire.UnconfirmedRange, id foci.ID) foci.Version {
	p := id.Prefix()
	i, _ := slices.BinarySearchFunc(all, p, func(d wire.UnconfirmedRange, p uint64) int { return cmp.Compare(d.Last, p) })
	if i == len(all) || p < all[i].First {
		return foci.Version{}
	}
	return all[i].Until
}

// holeGap is the gap between the two parts of a token range that [Table.ClearDoubt] has split.
const holeGap = 2

// join sorts token ranges with unconfirmed records ([wire.UnconfirmedRange]) in place and merges overlapping
// ranges, keeping the later version. If more ranges remain than the given limit, it also merges the
// closest neighbours. That bounds memory, at the cost of confirming some content unnecessarily.
//
// The two parts of a split range are closer than any other neighbors, but merging them would bring a cleared doubt
// back. Such parts stay separate unless they number more than half of maxRanges.
func join(all []wire.UnconfirmedRange, maxRanges int) []wire.UnconfirmedRange {
	slices.SortFunc(all, func(a, b wire.UnconfirmedRange) int { return cmp.Compare(a.First, b.First) })
	all = joinAcross(all, func(uint64) bool { return false })
	if len(all) <= maxRanges {
		return all
	}
	gaps, holes := make([]uint64, 0, len(all)-1), 0
	for i := range all[1:] {
		gaps = append(gaps, all[i+1].First-all[i].Last)
		if gaps[i] == holeGap {
			holes++
		}
	}
	stays := func(gap uint64) bool { return gap == holeGap && holes <= maxRanges/2 }
	gaps = slices.DeleteFunc(gaps, stays)
	slices.Sort(gaps)
	widest := gaps[len(all)-maxRanges-1]
	return joinAcross(all, func(gap uint64) bool { return gap <= widest && !stays(gap) })
}

// joinAcross merges sorted token ranges that overlap, or whose gap the given function selects.
func joinAcross(all []wire.UnconfirmedRange, closes func(gap uint64) bool) []wire.UnconfirmedRange {
	joined := all[:0]
	for _, d := range all {
		if n := len(joined); n > 0 && (d.First <= joined[n-1].Last || closes(d.First-joined[n-1].Last)) {
			last := &joined[n-1]
			last.Last, last.Until = max(last.Last, d.Last), foci.Later(last.Until, d.Until)
			continue
		}
		joined = append(joined, d)
	}
	return joined
}

// TransferTracker tracks the objects whose records differ during a range transfer: the new owner has a record that an
// old owner lacks. If that old owner promised a newer ballot, a compare-and-set may have assumed that the record can
// never take effect. That compare-and-set did not know about the new owner's copy. Such a record is called
// "unconfirmed".
//
// Records that an old owner accepts after its transfer is complete do not matter here.
type TransferTracker struct {
	// Promised holds each old owner's promise at the time when that owner finished transferring
	// some token ranges. The caller must restore it after a restart.
	Promised    []wire.UnconfirmedRange
	unconfirmed []wire.UnconfirmedRange
}

// SourceFinished records that an old owner has transferred everything in ranges, and records the ballot that
// this owner had promised.
func (h *TransferTracker) SourceFinished(ranges []wire.TokenRange, promised foci.Version) {
	if promised.IsZero() {
		return
	}
	for _, a := range ranges {
		h.Promised = append(h.Promised, wire.UnconfirmedRange{TokenRange: a, Until: promised})
	}
	h.Promised = join(h.Promised, wire.MaxUnconfirmed)
}

// RecordArrived records the arrival of a new record. Every old owner that finished its transfer
// earlier lacked this record.
func (h *TransferTracker) RecordArrived(id foci.ID, e *record.Entry) {
	if until := unconfirmedUntil(h.Promised, id); !until.Less(e.Version) && e.Op != record.OpChunk {
		h.markUnconfirmed(id, until)
	}
}

// SourceLacks records that an old owner lacks part of the content that this backend has.
func (h *TransferTracker) SourceLacks(id foci.ID, here *record.ReplicaState, promised foci.Version) {
	if !promised.Less(here.Base) && here.BaseOp != record.OpChunk {
		h.markUnconfirmed(id, promised)
	}
}

func (h *TransferTracker) markUnconfirmed(id foci.ID, until foci.Version) {
	if len(h.unconfirmed) == 2*wire.MaxUnconfirmed {
		h.unconfirmed = join(h.unconfirmed, wire.MaxUnconfirmed)
	}
	h.unconfirmed = append(h.unconfirmed, unconfirmedObject(id, until))
}

func unconfirmedObject(id foci.ID, until foci.Version) wire.UnconfirmedRange {
	return wire.UnconfirmedRange{TokenRange: wire.TokenRange{First: id.Prefix(), Last: id.Prefix()}, Until: until}
}

// pruneAhead deletes each per-object promise that is redundant because floor, the ballot promised
// for all objects, is at least as high. If such an object has inherited records, pruneAhead adds a
// [wire.UnconfirmedRange] for the object to the given list. It returns the new list.
func pruneAhead(ahead map[foci.ID]Ahead, floor foci.Version, unconfirmed []wire.UnconfirmedRange) []wire.UnconfirmedRange {
	unconfirmed = slices.Clone(unconfirmed)
	maps.DeleteFunc(ahead, func(id foci.ID, a Ahead) bool {
		gone := !floor.Less(a.Ballot)
		if gone && !a.Taken.IsZero() {
			unconfirmed = append(unconfirmed, unconfirmedObject(id, a.Taken))
		}
		return gone
	})
	return join(unconfirmed, wire.MaxUnconfirmed)
}

// contains reports whether an ID is in the given ranges, which must be in ascending order.
func contains(ranges []wire.TokenRange, id foci.ID) bool {
	i, found := slices.BinarySearchFunc(ranges, id.Prefix(), func(a wire.TokenRange, p uint64) int { return cmp.Compare(a.Last, p) })
	return found || i < len(ranges) && ranges[i].First <= id.Prefix()
}
