package diskgen

import "github.com/foci-store/foci"

// Label is the part of a directory's identity that shows whether it is older or newer than its backend's other directories.
type Label struct {
	Birth   foci.Birth
	Created foci.Epoch // Created is the epoch at which the directory got its generation, or zero if that is unknown.
	Former  foci.Birth // Former is the last accepted generation of a renewed directory, or zero if that is unknown.
	IsNew   bool       // IsNew reports that no refill of the directory has finished since it got its generation.
	// IsDiverged reports that the directory has received the verdict [Diverged]. Only an operator's merge clears it.
	IsDiverged bool
}

// Complete names a backend's last complete directory, which is the last directory that served while no refill was
// running.
type Complete struct {
	Birth foci.Birth `json:"birth"`
	Since foci.Epoch `json:"since"` // Since is the first epoch at which the node saw the directory serve in that way.
}

// Place holds what the layout and the node's records say about one backend.
type Place struct {
	Epoch       foci.Epoch // Epoch is the epoch of the node's layout.
	Birth       foci.Birth // Birth is the generation that the layout names, or zero.
	IsRefilling bool       // IsRefilling reports that the layout's generation is still being refilled.
	Complete    Complete   // Complete is zero if the node has no such record.
	// ObsoleteBefore is an epoch at which the backend owned no data, or zero.
	ObsoleteBefore foci.Epoch

	// AdmitsReturn reports that the backend's previous directory, which served before the running refill, is allowed to
	// serve again. Predecessor is that directory's generation, or zero if the layout has never named it.
	AdmitsReturn bool
	Predecessor  foci.Birth

	// The fields below are needed only for an open directory.

	// IsMoving reports that all of the backend's ranges are still being transferred to it. The transfer then decides when
	// the backend joins quorums.
	IsMoving bool
	Others   []foci.NodeID    // Others lists the other storage nodes.
	Siblings []foci.BackendID // Siblings lists the other backends of the disk.
}

// Screen returns the part of the verdict that needs only the label: [Obsolete], [Diverged], [Outdated], or else [Undecided].
//
// An outdated directory must not be merged with the other groups. It may hold the only copy of a failed write, which no
// current owner has seen. Since then, all current owners may have promised and confirmed other content for that object.
// In a merge, the failed write would then replace content that readers have seen.
//
// A directory is not outdated while its successor is being refilled, because the directory may have the only copy of
// some data. Nothing is confirmed in place during a refill, so that merge is safe.
func (p Place) Screen(l Label) Verdict {
	// A directory gets its generation before the layout can name that generation. Until the layout does, the directory
	// is either empty or the successor of the directory that the layout names. A machine that has been replaced can
	// also give a directory a new generation before it learns of the replacement.
	awaitsClaim := l.IsNew && (l.Former.IsZero() || l.Former == p.Birth)
	switch {
	case l.Created < p.ObsoleteBefore:
		return Obsolete
	case l.IsDiverged:
		return Diverged
	case p.Birth.IsZero(), l.Birth == p.Birth:
		return Undecided
	case l.Created > p.Epoch: // The layout is older than the directory.
		return Undecided
	case l.Birth != p.Complete.Birth && l.Created < p.Complete.Since:
		return Outdated
	case p.IsRefilling, awaitsClaim:
		return Undecided
	}
	return Outdated
}

// MayReturn reports whether a directory has the generation that served before the running refill. If the layout has
// never named a generation for the backend, only the backend's first directory can have served.
func (p Place) MayReturn(l Label) bool {
	if !p.AdmitsReturn || l.Birth.IsZero() {
		return false
	}
	return l.Birth == p.Predecessor || p.Predecessor.IsZero() && !l.IsNew
}

func (p Place) names(b foci.Birth) bool { return !b.IsZero() && b == p.Birth }
