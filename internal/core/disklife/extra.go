package disklife

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Main describes the main backend of an extra backend's disk.
type Main struct {
	State State
	// IsServed reports that the main backend is open, and that the extra backend's path lies in that open directory.
	IsServed bool

	isSuperseded bool // isSuperseded reports that another directory has finished a refill of the main backend.
}

// AsMain describes a main backend that is not served.
func (m Machine) AsMain() Main {
	return Main{State: m.State, isSuperseded: m.State == Outdated && m.Seen.Content != diskhealth.Obsolete && !m.Seen.IsDiverged}
}

// Admits reports whether the main backend's state allows an existing extra backend with the given label to be open.
// Damage to the main backend's own files does not affect an extra backend.
//
// The backends of a wrong copy finish their refills one by one. The right disk may therefore return with an outdated main
// backend, and with an extra backend that has the only copy of some data.
func (m Main) Admits(l Listing, label diskgen.Label) bool {
	if m.State == Outdated && m.isSuperseded {
		return l.Place(Record{}).MayReturn(label) || !l.Birth.IsZero() && l.Birth == label.Birth
	}
	return m.State == InUse || m.State == Damaged
}

// seeExtra corrects the classification of an extra backend's empty or missing directory. Only the main backend can
// prove that the right disk is mounted.
func seeExtra(f *Facts, found diskhealth.Finding) diskhealth.Finding {
	switch {
	case f.Main == nil, !found.IsEmpty():
		return found
	case f.Main.IsServed, f.Main.State == Blank:
		return diskhealth.Blank
	}
	return diskhealth.NoRecord
}

// awaitsMain reports whether an extra backend must wait for its main backend, and gives the waiting backend the main
// backend's state.
func awaitsMain(f *Facts, s Seen) bool {
	switch {
	case f.Main == nil, f.Main.IsServed:
		return false
	case s.Finding.IsEmpty(): // All backends of a new disk make their offers together.
		return f.Main.State != Blank && f.Main.State != Empty
	}
	return s.Content != diskhealth.OwnData || !f.Main.Admits(f.Layout, f.Sight.Label)
}

// AwaitsMain reports whether the state of an extra backend is that of its main backend.
func (m Machine) AwaitsMain() bool { return m.awaitsMain }

// Leftover describes the directory of a closed extra backend that the layout does not list.
type Leftover struct {
	Record  Record
	Created foci.Epoch // Created comes from the directory's label, and is zero if an interrupted deletion has removed the label.
	Main    Listing
}

// MayBeNeeded reports whether the directory may hold the only copy of some data. Such a directory is never deleted.
// Within one lineage of layouts, the ID of a removed backend is never listed again. Any layout that is at least as new
// as the directory therefore proves that the backend has left. However, a keeper recovery or an accepted loss can
// remove a backend without moving its data.
func (l *Leftover) MayBeNeeded() bool {
	r := &l.Record
	return l.Created > l.Main.Epoch || r.Recoveries != l.Main.Recoveries || r.IsSpared || r.SparedAt != l.Main.SparedAt
}

// Decide returns Erase, PollNodes or Wait for a leftover on a disk whose main backend is served.
func (l *Leftover) Decide(s StatusPoll) Action {
	switch {
	case l.MayBeNeeded(), l.Main.IsDraining: // A draining disk is erased as a whole, once it is vacant.
		return Wait
	case l.Record.IsHandedOver:
		return Erase
	case !l.Main.IsHealingOn:
		return Wait
	case s.isStale(&l.Main):
		return PollNodes
	case !s.IsCurrent, !s.IsReadable: // The ranges may have been rebuilt without this directory.
		return Wait
	}
	return Erase
}

func (s *StatusPoll) isStale(l *Listing) bool {
	return s.Epoch != l.Epoch || s.Age > min(max(l.Delay, time.Second), statusPollLife)
}
