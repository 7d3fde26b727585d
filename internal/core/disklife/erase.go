package disklife

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

const (
	// statusPollLife is how long the result of a status poll stays valid.
	statusPollLife = 10 * time.Second
	// maxLateness limits how much of a pause between two inspections counts towards healing's disk delay. A long pause
	// may mean that the node was suspended.
	maxLateness = time.Minute
)

// Hold is a reason not to erase obsolete data.
type Hold uint8

// These are the holds.
const (
	NoHold      Hold = iota
	Failing          // The disk keeps causing errors.
	Retired          // Healing would not put the disk back into service.
	HealingOff       // An operator has turned healing off.
	Maintenance      // The node or the cluster is in maintenance.
	Settling         // The disk has not yet worked for as long as healing's disk delay.
	Polling          // The node is about to ask the other nodes.
	Unverified       // The node may not have the newest layout.
	Unreadable       // Some objects are unreadable, or may be. The disk may have their last copies.
)

// StatusPoll holds the nodes' reports about the cluster. The zero value means that there was no status poll.
type StatusPoll struct {
	Epoch foci.Epoch    // Epoch is the node's layout epoch when the status poll began.
	Age   time.Duration // Age is the time since the status poll ended.
	// IsCurrent reports that a majority of the keepers has responded, and that no node has a newer layout.
	IsCurrent bool
	// IsReadable reports that every range has a quorum and enough shards, and that no record is known to be damaged or lost.
	IsReadable bool
}

// stepReturned handles a disk with the obsolete data of a vacant backend. The data is erased only after the disk has
// worked for healing's disk delay. The elapsed time is not stored, so a restart begins the delay again, and a wrong
// clock cannot shorten the delay.
func (m *Machine) stepReturned(f *Facts, s Seen, h *diskhealth.History) Decision {
	if s != m.Seen {
		*m = Machine{Seen: s, inspectedAt: f.Now}
	}
	m.worked += min(f.Now-m.inspectedAt, f.Interval+maxLateness)
	m.inspectedAt = f.Now
	hold, state, d := m.holdOf(f, h), Kept, Decision{}
	switch hold {
	case NoHold:
		state, d.Action = Returned, Erase
	case Polling:
		state, d.Action = Returned, PollNodes
	case Settling:
		state = Returned
	case Failing:
		state = Failed
	}
	// The reported state must not flicker while the node repeats a status poll or a failed erasure.
	isRepeat := d.Action != Wait && m.failure == Erase || hold == Polling && m.State == Kept
	if !isRepeat {
		m.State, m.Hold, m.failure = state, hold, Wait
	}
	return d
}

// Hung records that an inspection has not returned in time, and reports whether the state has changed. If so, the caller must
// discard the result of that inspection. The delay of a returned disk begins again.
func (m *Machine) Hung() bool {
	if m.Seen.Finding != diskhealth.Unneeded {
		return false
	}
	*m = Machine{State: Failed}
	return true
}

func (m *Machine) holdOf(f *Facts, h *diskhealth.History) Hold {
	l, s := &f.Layout, &f.StatusPoll
	switch {
	case h.Failing(f.Now) != "":
		return Failing
	case f.Order == EraseNow, f.Order == EraseWithLoss:
	case l.IsRetired:
		return Retired
	case !l.IsHealingOn:
		return HealingOff
	case l.InMaintenance:
		return Maintenance
	case m.worked < l.Delay:
		return Settling
	}
	switch {
	case s.isStale(l):
		return Polling
	case !s.IsCurrent: // A newer layout may turn healing off, or may need the disk's data after a keeper recovery.
		return Unverified
	case !s.IsReadable && f.Order != EraseWithLoss:
		return Unreadable
	}
	return NoHold
}

// resumeErasing finishes an interrupted erasure. No hold applies, because a partly erased backend can never be opened.
func (m *Machine) resumeErasing(f *Facts, s Seen) Decision {
	switch {
	case m.failure == Erase:
	case f.Layout.IsVacant:
		*m = Machine{State: Returned, Seen: s}
	default:
		*m = Machine{State: Absent, Seen: s}
	}
	m.Seen = s
	return Decision{Action: Erase}
}
