package disklife

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

// slowRetryFactor sets the pause after a slow attempt to open a backend has failed, as a multiple of the attempt's
// duration. Healing and the refill command can act on the failure only between two attempts.
const slowRetryFactor = 10

type fault uint8

const (
	noFault    fault = iota // The disk is absent or has been swapped, which needs no restart.
	diskFault               // The disk keeps the backend from opening.
	setupFault              // The configuration contradicts the directory, or another process has the directory open.
)

// faultOf classifies a refused directory. Without a recorded mount point, wrong content suggests a wrong path.
func faultOf(s Seen, sight *Sight) fault {
	switch {
	case s.Finding != diskhealth.Unusable, sight.Recorded.Point != "":
	case s.Content == diskhealth.OtherBackend, s.Content == diskhealth.OtherFiles:
		return setupFault
	case s.Content == diskhealth.Garbled, s.Content == diskhealth.Unreadable && !sight.IsKnown:
		return diskFault
	}
	return noFault
}

// PreventsStart reports whether a starting node exits with the backend's error. The argument hasOthers reports that
// another backend is open or is being opened.
func (m Machine) PreventsStart(hasOthers bool) bool {
	return m.fault == setupFault || m.fault == diskFault && !hasOthers
}

// Fail records that Open, Create or Erase has failed with an error of the given kind. The argument slowFor is the time
// that a slow open has taken, and is otherwise zero.
func (m *Machine) Fail(a Action, kind foci.Kind, now, slowFor time.Duration) {
	m.State, m.failure, m.fault, m.retryAt = Failed, a, diskFault, now+slowRetryFactor*slowFor
	switch {
	case a == Erase, kind == foci.ReadOnly, kind == foci.Internal:
	case kind == foci.Corrupt:
		m.State = Damaged
	case kind == foci.Denied:
		m.State, m.fault = Foreign, setupFault
	default:
		m.fault = setupFault
	}
}

// Cause is a reason to close a backend.
type Cause uint8

// These are the causes.
const (
	StaysOpen     Cause = iota
	HungAndGone         // The disk hangs, and has been unmounted.
	FilesGone           // The path does not lead to the backend's files.
	DiskDied            // The disk fails reads and writes.
	DiskRecovered       // The disk works again, but the backend writes only after it has been reopened.
	IndexFailed         // The device of the backend's external index has failed.
	LogDamaged          // An operator has ordered the refill of a backend whose log is damaged.
	Replaced            // The verdict on the open directory is [diskgen.Outdated].
	Vacated             // The backend is vacant.
	MainClosed          // The state of the disk's main backend does not allow extra backends to be open.
	Diverged            // The verdict on the open directory is [diskgen.Diverged].
)

// Test is the result of testing the disk of an open backend.
type Test struct {
	diskhealth.Check
	IsHung     bool // IsHung reports that the check has not returned.
	IsDetached bool // IsDetached reports that the hung disk has been unmounted.
}

// Check decides whether the caller must close an open backend, and call [Machine.Closed]. A full or read-only disk stays
// open, because it still serves reads. A hung disk stays open until it is unmounted, because closing it would hang too.
func Check(t Test, h *diskhealth.History) Cause {
	switch {
	case t.IsHung && t.IsDetached:
		return HungAndGone
	case t.IsHung, !h.Checked(t.Check):
		return StaysOpen
	case t.IsGone:
		return FilesGone
	case t.WriteFails:
		return DiskDied
	}
	return DiskRecovered
}

// Closed returns the Machine for a backend that has been closed.
func (m Machine) Closed(c Cause) Machine {
	next := Machine{State: Failed, Seen: m.Seen}
	switch c {
	case HungAndGone, FilesGone, Vacated:
		next.State = Absent
	case LogDamaged:
		next.State = Damaged
	case Replaced, Diverged:
		next.State = Outdated
	}
	return next
}
