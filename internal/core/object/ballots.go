package object

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ballots holds the newest compare-and-set records of a history, with their lineage.
type ballots []ballot

type ballot struct {
	version foci.Version
	record.Lineage
}

// maxBallots bounds a history's memory. Old ballots can be dropped because voids usually
// target recent versions.
const maxBallots = 1 << 10

func (b *ballots) add(e *record.Entry, meta []byte) error {
	l, err := record.LineageOf(meta)
	if err != nil {
		return foci.Errorf(foci.Corrupt, "version %v: a %v record has invalid compare-and-set metadata", e.Version, e.Op)
	}
	if len(*b) == 2*maxBallots {
		*b = slices.Delete(*b, 0, maxBallots)
	}
	*b = append(*b, ballot{e.Version, l})
	return nil
}

// counted reports whether a transaction took effect, as far as the history shows. A transaction that lost to another
// ballot stays in some replicas' logs, but the lineage of later ballots does not list it as done.
func (b ballots) counted(e *record.Entry) bool {
	for i := len(b) - 1; i >= 0 && e.Version.Less(b[i].version); i-- {
		if b[i].Since.Less(e.Version) {
			return slices.Contains(b[i].Done, e.Version)
		}
	}
	return true
}

// confirmedVersion returns the newest transaction of the content that ballot v confirmed. It returns zero if v is
// a real change rather than a confirmation.
func (b ballots) confirmedVersion(v foci.Version) foci.Version {
	i, found := slices.BinarySearchFunc(b, v, func(b ballot, v foci.Version) int { return b.version.Compare(v) })
	if !found {
		return foci.Version{}
	}
	return b[i].Of.Newest
}

// confirmed handles a base at index i that is a confirmation, which is a copy of earlier content under a newer ballot.
// It returns the indexes of the first and the newest transaction of the original content. It returns i for both if the
// base is not such a copy, or if the earlier content has been reclaimed.
func (h *History) confirmed(i int) (first, last int) {
	if i < 0 {
		return i, i
	}
	if of := h.ballots.confirmedVersion(h.all[i].Version); !of.IsZero() {
		if last, found := h.find(of); found {
			first, _ := h.find(h.base(last))
			return first, last
		}
	}
	return i, i
}
