package disklife

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

// State is a stage in the life of a disk.
type State uint8

// These are the states.
const (
	Unseen   State = iota // This process has not inspected the disk.
	InUse                 // The backend is open or is being opened. Its disk may be full, read-only or hung.
	Absent                // The backend's files are not at their path.
	Failed                // The disk returns errors, or rejects writes.
	Foreign               // The directory holds something that the node must not touch.
	Damaged               // The backend's own files are damaged.
	Outdated              // Another directory has taken the place of this directory, or this directory has diverged.
	Empty                 // The directory is empty, but may not be on a new disk.
	Blank                 // A new disk has replaced the backend's disk.
	Returned              // The disk has obsolete data, which the node is going to erase.
	Kept                  // The disk has obsolete data, which the node keeps until something else changes.
	Emptied               // The node has erased the obsolete data.
)

// Action is an effect that the caller performs.
type Action uint8

// These are the actions.
const (
	Wait      Action = iota // Report the state.
	Save                    // Store [Decision.Record] durably.
	MarkLost                // Record durably that the backend's next directory replaces a lost directory.
	Open                    // Open the backend, or create a backend that has never existed.
	Create                  // Create the backend with the generation [Decision.Birth].
	PollNodes               // Ask the nodes whether all objects are readable.
	Erase                   // Mark the directory as discarded, and then delete the backend's files.
	SetAside                // Move the directory's content into a subdirectory.
	Renew                   // Give the directory a new generation, so that a refill merges its records.
)

// Decision is the result of a step.
type Decision struct {
	Action    Action
	Record    Record
	Birth     foci.Birth
	IsNewDisk bool // IsNewDisk reports that the created backend does not inherit the faults of the former disk.
}

// Sight describes the content and the mount at the backend's path.
type Sight struct {
	// In Sighting, the caller sets Content to OwnData for any data of the backend, and leaves IsVacant and IsStart to
	// the machine.
	diskhealth.Sighting
	Label      diskgen.Label
	MountID    string // MountID identifies the present mount, or is empty.
	HasRemains bool   // HasRemains reports that a discarded directory still has files of the backend.
	FailsTest  bool   // FailsTest reports that the test write has failed; see [Machine.NeedsWriteTest].
}

// Facts is the input of a step.
type Facts struct {
	Now          time.Duration // Now comes from the monotonic clock of the disk's history.
	Interval     time.Duration // Interval is the time between two periodic steps.
	Sight        Sight
	Layout       Listing
	Record       Record
	IsMarkedLost bool // IsMarkedLost reports that MarkLost has been performed.
	StatusPoll   StatusPoll
	Order        Order
	Main         *Main      // Main is nil unless the backend is an extra backend.
	Random       foci.Birth // Random is a generation that has never been used.
}

// Machine is the state of one backend's disk. It is a plain value, and only its methods may change it.
type Machine struct {
	State State
	Seen  Seen
	Hold  Hold       // Hold says why the node has not erased obsolete data.
	Offer foci.Birth // Offer is set in the states Empty, Blank and Emptied.

	failure     Action        // failure is the action whose failure has caused the state, or Wait.
	fault       fault         // fault says whether the state keeps a node from starting.
	retryAt     time.Duration // retryAt is the end of the pause after a slow open has failed.
	inspectedAt time.Duration // inspectedAt is the time of the last inspection of a returned disk.
	worked      time.Duration // worked is how long the node has watched the returned disk work.

	awaitsMain bool
}

// Seen is the result of an inspection. If two inspections have the same result, the machine assumes that they saw the
// same directory.
type Seen struct {
	Finding diskhealth.Finding
	Content diskhealth.Content
	// IsDiverged reports that the content is superseded because of the verdict [diskgen.Diverged].
	IsDiverged bool
	mountID    string
	birth      foci.Birth
}

func (m Machine) see(f *Facts) Seen {
	s := f.Sight.Sighting
	s.IsVacant, s.IsStart = f.Layout.IsVacant, m.State == Unseen
	switch verdict := f.Layout.Place(f.Record).Screen(f.Sight.Label); {
	case s.Content != diskhealth.OwnData:
	case verdict == diskgen.Obsolete:
		s.Content = diskhealth.Obsolete
	case verdict == diskgen.Outdated, verdict == diskgen.Diverged:
		s.Content = diskhealth.Superseded
	}
	seen := Seen{Finding: seeExtra(f, s.Classify()), Content: s.Content, mountID: f.Sight.MountID, birth: f.Sight.Label.Birth}
	seen.IsDiverged = s.Content == diskhealth.Superseded && f.Sight.Label.IsDiverged
	if f.Sight.FailsTest || seen.Finding == diskhealth.Unneeded && s.RejectsWrites {
		seen.Finding = diskhealth.Unwritable
	}
	return seen
}

// NeedsWriteTest reports whether the caller must make a test write before the step. A disk that has died since the last
// check may still serve its directory from the cache, and then seems intact, merely damaged, or returned.
func (m Machine) NeedsWriteTest(f *Facts) bool {
	s := m.see(f)
	if awaitsMain(f, s) {
		return false
	}
	if s.Finding == diskhealth.Unneeded { // Without the test, an erasure on a hung disk could begin long after the holds were checked.
		return !f.Layout.IsRetired
	}
	isIntact := s.Finding == diskhealth.Usable && s.Content == diskhealth.OwnData
	return m.State != Unseen && (isIntact || s.Finding == diskhealth.Unusable && s.Content == diskhealth.Garbled)
}

// IsExplainedByInspection reports whether the fields Seen and Hold give the reason for the state. Otherwise the reason is the
// error with which the backend was closed, or with which the last action has failed.
func (m Machine) IsExplainedByInspection() bool {
	return m.failure == Wait && m.Seen.Finding != diskhealth.Usable
}

// Step decides what to do about a backend that is not open. The layout must either list the backend or record it as
// vacant.
func (m *Machine) Step(f *Facts, h *diskhealth.History) Decision {
	if r := f.Record.vacated(f.Layout); r != f.Record { // Record the vacancy now, because the disk may return after the vacancy has ended.
		return Decision{Action: Save, Record: r}
	}
	s := m.see(f)
	if awaitsMain(f, s) {
		*m = Machine{State: f.Main.State, awaitsMain: true}
		return Decision{}
	}
	if m.awaitsMain {
		*m = Machine{State: Absent}
	}
	if s.Finding != diskhealth.Usable && !s.Finding.IsProven() {
		h.Absent()
	}
	// If the node has no record of the directory, an empty directory is classified as usable. A refill must not simply
	// open it, because a refill needs its own generation.
	isWanted := f.Order == Refill || m.isAccepted(f.Layout) && s.mountID == m.Seen.mountID
	switch {
	case s.Finding == diskhealth.Unneeded:
		return m.stepReturned(f, s, h)
	case s.Finding == diskhealth.Emptied && f.Sight.HasRemains:
		return m.resumeErasing(f, s)
	case s.Finding.IsEmpty(), s.Finding == diskhealth.Usable && s.Content == diskhealth.Nothing && isWanted:
		return m.stepEmpty(f, s, h)
	case s.Finding == diskhealth.Usable:
		return m.stepUsable(f, s, h)
	}
	*m = Machine{State: refusedState(s), Seen: s, fault: faultOf(s, &f.Sight)}
	switch {
	case f.Order == Refill && m.NeedsSettingAside():
		return Decision{Action: SetAside}
	case f.Order == Merge && m.CanMerge(f.Layout):
		return Decision{Action: Renew}
	}
	return Decision{}
}

func refusedState(s Seen) State {
	switch {
	case s.Finding == diskhealth.Unmounted, s.Finding == diskhealth.VolatileMount, s.Finding == diskhealth.Misplaced:
		return Absent
	case s.Finding == diskhealth.Unwritable, s.Content == diskhealth.Unreadable:
		return Failed
	case s.Content == diskhealth.Garbled:
		return Damaged
	case s.Content == diskhealth.Obsolete, s.Content == diskhealth.Superseded:
		return Outdated
	}
	return Foreign
}

func (m *Machine) stepUsable(f *Facts, s Seen, h *diskhealth.History) Decision {
	// A directory with a damaged log looks usable, because only opening the backend detects the damage.
	if f.Order == Refill && m.State == Damaged && m.Seen.Finding == s.Finding && m.Seen.mountID == s.mountID {
		return Decision{Action: SetAside}
	}
	isDue := m.State == Unseen || f.Now >= m.retryAt && h.TryOpen(f.Now, f.Interval)
	if !isDue && m.failure != Wait { // Keep the state only if a failure caused it. Any other state is stale, and may hold the offer of a removed disk.
		return Decision{}
	}
	*m = Machine{State: InUse, Seen: s}
	return Decision{Action: Open}
}

// isAccepted reports whether the layout names the offer, and keeps the empty directory out of all quorums.
func (m Machine) isAccepted(l Listing) bool {
	return !m.Offer.IsZero() && l.Birth == m.Offer && (l.IsFilling || !l.HasRanges)
}

func (m *Machine) stepEmpty(f *Facts, s Seen, h *diskhealth.History) Decision {
	if m.failure == Create && s.Finding.IsProven() && !h.TryOpen(f.Now, f.Interval) { // Back off, because each new offer causes a layout change.
		return Decision{}
	}
	// An operator's order reuses the current offer unless the layout already names it. Healing may be about to commit
	// that offer, and the directory then matches the layout whether healing or the command commits first.
	offer, isOrdered := m.Offer, f.Order == Refill && !f.Layout.IsVacant
	isSame := s == m.Seen || s.Finding == diskhealth.Usable && s.mountID == m.Seen.mountID
	isSpent := offer == f.Layout.Birth && (isOrdered || !m.isAccepted(f.Layout))
	if offer.IsZero() || !isSame || isSpent {
		offer = f.Random
	}
	*m = Machine{State: Empty, Seen: s, Offer: offer}
	switch s.Finding {
	case diskhealth.Blank:
		m.State = Blank
	case diskhealth.Emptied:
		m.State = Emptied
	}
	switch accepted := f.Record.accepted(f.Layout); {
	case f.Main != nil && !f.Main.IsServed:
		return Decision{}
	case isOrdered && !f.IsMarkedLost: // The node may crash before the layout names the new directory.
		return Decision{Action: MarkLost}
	case isOrdered:
	case !m.isAccepted(f.Layout):
		return Decision{}
	case accepted != f.Record:
		return Decision{Action: Save, Record: accepted}
	}
	*m = Machine{State: InUse, Seen: Seen{mountID: s.mountID}}
	return Decision{Action: Create, Birth: offer, IsNewDisk: s.Finding != diskhealth.Emptied}
}

// OfferToHealing returns the generation that healing may commit without an operator, or zero.
func (m Machine) OfferToHealing() foci.Birth {
	if m.State == Empty {
		return foci.Birth{}
	}
	return m.Offer
}
