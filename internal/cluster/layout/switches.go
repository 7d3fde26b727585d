package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// MaxRecent is the number of individual switches that a layout records.
const MaxRecent = 16

// Switches is the part of a layout that says which requests are stale.
type Switches struct {
	// Recent lists the latest ownership changes, oldest first. The list is complete for all epochs
	// greater than Since.
	Since  foci.Epoch
	Recent []Switch
}

// Switch records that some token ranges changed their owner at an epoch. A request for an
// object in these ranges is stale if it carries an older epoch, whichever group it is sent to.
type Switch struct {
	Epoch       foci.Epoch   `json:"epoch"`
	TokenRanges []TokenRange `json:"arcs"`
	// OnlySettings reports that the switch made requests stale without changing an owner. Only automatic clusters set it.
	OnlySettings bool `json:"only_settings,omitempty"`
}

func (sw *Switches) clone() Switches {
	c := Switches{Since: sw.Since, Recent: slices.Clone(sw.Recent)}
	for i := range c.Recent {
		c.Recent[i].TokenRanges = slices.Clone(c.Recent[i].TokenRanges)
	}
	return c
}

// LastSwitch returns the epoch of the last ownership change, or 0 if there was
// none.
func (sw *Switches) LastSwitch() foci.Epoch {
	if n := len(sw.Recent); n > 0 {
		return sw.Recent[n-1].Epoch
	}
	return sw.Since
}

// recordSwitch records that the owners of the token ranges changed at epoch e.
func (sw *Switches) recordSwitch(e foci.Epoch, tokenRanges []TokenRange) {
	s := Switch{Epoch: e}
	for _, a := range tokenRanges {
		if n := len(s.TokenRanges); n > 0 && s.TokenRanges[n-1].End == a.From && s.TokenRanges[n-1].From != a.End {
			s.TokenRanges[n-1].End = a.End
		} else {
			s.TokenRanges = append(s.TokenRanges, TokenRange{From: a.From, End: a.End})
		}
	}
	sw.Recent = append(sw.Recent, s)
	if len(sw.Recent) > MaxRecent {
		sw.Since = sw.Recent[0].Epoch
		sw.Recent = sw.Recent[1:]
	}
}

// recordWholeRing makes every request with an epoch below e stale. It replaces any other switch of epoch e.
func (sw *Switches) recordWholeRing(e foci.Epoch) {
	sw.Recent = slices.DeleteFunc(sw.Recent, func(s Switch) bool { return s.Epoch == e })
	if sw.Since < e {
		sw.recordSwitch(e, []TokenRange{{}})
	}
}

// switchesWholeRing reports whether epoch e has made every older request stale.
func (sw *Switches) switchesWholeRing(e foci.Epoch) bool {
	return sw.Since == e || slices.ContainsFunc(sw.Recent, func(s Switch) bool {
		return s.Epoch == e && slices.Equal(s.TokenRanges, []TokenRange{{}})
	})
}

// switchSettings is [draft.switchWholeRing] for an edit that changes no owner. It sets OnlySettings. Without that flag,
// a change feed that missed the layout would have to assume that owners had changed, and would wait for groups in which
// all backends respond. An automatic cluster has no such group while a machine is down.
func (next draft) switchSettings() {
	movesOwners := slices.ContainsFunc(next.Recent, func(s Switch) bool { return s.Epoch == next.Epoch && !s.OnlySettings })
	next.switchWholeRing()
	if next.IsAutomatic() && !movesOwners && next.Since < next.Epoch {
		next.Recent[len(next.Recent)-1].OnlySettings = true
	}
}

// OwnersSwitched describes the ownership changes after epoch e. The first result reports that some token may have
// changed its owner. The second result reports that the same token may have changed its owner more than once.
func (sw *Switches) OwnersSwitched(e foci.Epoch) (once, twice bool) {
	if e < sw.Since {
		return true, true
	}
	var all []ring.TokenRange
	for _, s := range sw.Recent {
		if s.Epoch > e && !s.OnlySettings {
			all = append(all, ringRanges(s.TokenRanges)...)
		}
	}
	slices.SortFunc(all, func(a, b ring.TokenRange) int { return cmp.Compare(a.First, b.First) })
	for i := 1; i < len(all); i++ {
		twice = twice || all[i].First <= all[i-1].Last
	}
	return len(all) > 0, twice
}
