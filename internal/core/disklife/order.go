package disklife

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Order is an operator's command. The caller must first check that the layout would accept a new generation.
type Order uint8

// These are the orders.
const (
	NoOrder       Order = iota
	Refill              // Set damaged or outdated files aside, and create the backend unless it is vacant.
	Merge               // Open an outdated directory under a new generation.
	EraseNow            // Erase obsolete data without waiting for healing.
	EraseWithLoss       // EraseWithLoss is like EraseNow, even while objects are unreadable.
)

// NeedsSettingAside reports whether a refill must first move the directory's files away.
func (m Machine) NeedsSettingAside() bool { return m.State == Damaged || m.State == Outdated }

// CanMerge reports whether the order Merge applies. Merging data from before the backend became vacant could bring
// deleted objects back.
func (m Machine) CanMerge(l Listing) bool {
	return m.State == Outdated && m.Seen.Content == diskhealth.Superseded && !l.HasVacancy
}

// RefillOrder returns the order that prepares the directory for a requested refill, or NoOrder if there is none.
func (m Machine) RefillOrder(acceptsLoss bool) Order {
	switch {
	case !m.Offer.IsZero(), m.NeedsSettingAside():
		return Refill
	case m.State != Returned && m.State != Kept:
		return NoOrder
	case acceptsLoss:
		return EraseWithLoss
	}
	return EraseNow
}

// Request describes an operator's request for a refill.
type Request struct {
	Layout      Listing
	Record      Record
	AcceptsLoss bool
	Creating    foci.Birth // Creating is the generation with which the backend is being created, or zero.

	// IsServed reports that the backend is open and listed, and that its disk responds. The fields below need IsServed.
	IsServed bool
	Birth    foci.Birth // Birth is the directory's generation.
	IsLost   bool       // IsLost reports that the directory is known to have lost data.
}

// Change is the layout change that a [Request] needs.
type Change uint8

// These are the changes.
const (
	Impossible Change = iota // The state of the disk prevents a refill.
	Unneeded                 // The directory has lost nothing.
	Underway                 // The refill is already running, or healing has finished it.
	NameOffer                // Put the vacant backend back into service, with the generation that its node offers.
	NameNew                  // Name a new generation, because the directory has none yet.
	NameOpen                 // Name the generation of the open directory.
	AcceptLoss               // Let the running move finish with too few sources.
)

// Plan decides how the layout changes for a requested refill.
func (m Machine) Plan(q *Request) Change {
	l := &q.Layout
	isNamed := !l.Birth.IsZero() && (l.Birth == m.Offer || l.Birth == q.Creating)
	switch {
	case isNamed && l.IsFilling && !q.AcceptsLoss:
		return Underway
	case l.IsVacant && !m.Offer.IsZero():
		return NameOffer
	case m.RefillOrder(q.AcceptsLoss) != NoOrder:
		return NameNew
	case !q.IsServed:
		return Impossible
	case l.IsFilling && q.AcceptsLoss && (!q.IsLost || l.Birth == q.Birth):
		return AcceptLoss
	case l.IsFilling && l.Birth == q.Birth:
		return Underway
	case q.IsLost:
		return NameOpen
	case !q.Birth.IsZero() && q.Birth == q.Record.Offered:
		return Underway
	}
	return Unneeded
}
