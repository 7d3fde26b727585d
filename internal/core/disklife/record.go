package disklife

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Listing holds the layout's information about one backend.
type Listing struct {
	Epoch       foci.Epoch
	Recoveries  uint64     // Recoveries counts the keeper recoveries that preceded the layout.
	RecoveredAt foci.Epoch // RecoveredAt separates the epochs before the last recovery from the later epochs.

	Birth       foci.Birth // Birth is the disk generation that the layout names, or zero.
	HasRanges   bool
	IsFilling   bool       // IsFilling reports that a move to the backend is running.
	MoveBegan   foci.Epoch // MoveBegan is the first epoch of that move, or zero.
	IsRefilling bool       // IsRefilling reports that this move replaces a lost directory.
	// AdmitsReturn and Predecessor are the fields of [diskgen.Place].
	AdmitsReturn bool
	Predecessor  foci.Birth

	IsVacant   bool
	HasVacancy bool // HasVacancy reports that healing is moving the backend's ranges away, or has once done so.
	IsRetired  bool // IsRetired reports that healing will not put the backend's disk back into service.

	IsExtra    bool
	IsDraining bool       // IsDraining reports that healing is moving the backend's ranges away.
	IsSpared   bool       // IsSpared reports that the backend is a source of a move whose loss was accepted.
	SparedAt   foci.Epoch // SparedAt changes whenever a loss is accepted for an extra backend of the node.

	IsHealingOn   bool
	InMaintenance bool          // InMaintenance covers the backend's node and the whole cluster.
	Delay         time.Duration // Delay is the disk delay of healing.
}

// Record holds the facts about a backend's disk that a node needs while the disk is absent. It is stored in the node's directory.
type Record struct {
	// Mount held the backend when the backend was last open. It is zero unless the backend had a file system of its own.
	Mount diskhealth.Mount `json:"mount,omitzero"`
	// IndexMount is the mount point of the device that last held the backend's external index, or is empty.
	IndexMount string `json:"index_mount,omitempty"`
	// ObsoleteBefore is an epoch at which the backend owned no data. A directory that was created earlier is obsolete.
	ObsoleteBefore foci.Epoch `json:"obsolete_before,omitempty"`
	// Recoveries counts the keeper recoveries that preceded the last layout that listed the backend.
	Recoveries uint64 `json:"recoveries,omitempty"`
	// Offered is the last disk generation that the node offered and the layout accepted.
	Offered foci.Birth `json:"offered,omitzero"`
	// Complete names the last directory that a refill or a move has completed.
	Complete diskgen.Complete `json:"complete,omitzero"`
	// SparedAt is Listing.SparedAt from the last layout in which an extra backend owned or received ranges.
	SparedAt foci.Epoch `json:"spared_at,omitempty"`
	// IsSpared reports that an extra backend has been a source of a move whose loss was accepted.
	IsSpared bool `json:"spared,omitempty"`
	// IsHandedOver reports that an extra backend had no ranges when the layout last listed it. The flag is not set if
	// healing took the ranges away.
	IsHandedOver bool `json:"handed_over,omitempty"`
}

// Listed returns the record of a backend that the layout lists, and that is therefore not vacant.
func (r Record) Listed(l Listing) Record {
	r.Recoveries = l.Recoveries
	r.IsHandedOver = l.IsExtra && !l.HasRanges && !l.IsFilling && !l.IsDraining
	// The move whose loss was accepted may end while the backend is still the source of other moves, so the flag is
	// permanent.
	r.IsSpared = r.IsSpared || l.IsExtra && l.IsSpared
	if l.IsExtra && (l.HasRanges || l.IsFilling) {
		r.SparedAt = l.SparedAt
	}
	// A backend that was taken back has a disk generation. If the layout names no generation, a keeper recovery
	// has discarded the backend's vacancy.
	if l.Birth.IsZero() && r.ObsoleteBefore < l.RecoveredAt {
		r.ObsoleteBefore = 0
	}
	return r
}

// Served returns the record of a backend whose open directory has the given generation.
func (r Record) Served(l Listing, birth foci.Birth) Record {
	isComplete := !birth.IsZero() && birth == l.Birth && !l.Place(r).IsRefilling
	if isComplete && r.Complete.Birth != birth {
		r.Complete = diskgen.Complete{Birth: birth, Since: l.Epoch}
	}
	return r
}

// vacated returns the record with the backend's data marked as obsolete, if the backend is vacant. A keeper recovery
// may have restored an old layout in which the backend was vacant, although the disk has been filled again since. The
// data therefore becomes obsolete only if a layout has listed the backend since the recovery.
func (r Record) vacated(l Listing) Record {
	if l.IsVacant && r.Recoveries == l.Recoveries {
		r.ObsoleteBefore = max(r.ObsoleteBefore, l.Epoch)
	}
	return r
}

// accepted returns the record of a backend whose offer the layout names.
func (r Record) accepted(l Listing) Record {
	r.Offered = l.Birth
	if !l.HasRanges { // The node may have skipped the layouts in which the backend was vacant.
		r.ObsoleteBefore = l.Epoch
	}
	return r
}

// Place returns the facts by which package diskgen validates a closed directory of the backend.
func (l Listing) Place(r Record) diskgen.Place {
	isTakenBack := l.HasVacancy && !l.HasRanges // The cluster needs none of the former data.
	// The node may have missed the layouts in which the backend was vacant. Without this entry, it would mistake the
	// directory of an earlier, unfinished move for a new directory.
	if isTakenBack && l.IsFilling {
		r.Complete = diskgen.Complete{Birth: l.Birth, Since: l.MoveBegan}
	}
	return diskgen.Place{
		Epoch: l.Epoch, Birth: l.Birth, IsRefilling: l.IsRefilling && !isTakenBack, Complete: r.Complete,
		ObsoleteBefore: r.ObsoleteBefore, AdmitsReturn: l.AdmitsReturn, Predecessor: l.Predecessor,
	}
}
