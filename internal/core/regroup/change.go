package regroup

import (
	"slices"

	"github.com/foci-store/foci"
)

// Stage names the work that a change is waiting for. The names are stored in the layout.
type Stage string

// In each stage, a backend compares its token ranges with n−q+1 of the [Change.Sources].
const (
	// Copy means that the joining groups copy the bucket. They receive no requests yet.
	Copy Stage = "copy"
	// CatchUp means that the joining groups copy the newest writes. One of those groups joins afterwards.
	CatchUp Stage = "catch-up"
	// Merge follows each step. The workers serve requests, and pull the records that they lack.
	Merge Stage = "merge"
	// Inherit follows the merge of an unsettled set. The workers adopt their sources' promises, and mark content as in
	// doubt if such a promise may have excluded one of its records.
	Inherit Stage = "inherit"
	// Finished means that the bucket uses the target groups. This stage is never stored.
	Finished Stage = "finished"
)

// Change is the state of a change of groups. Its methods never modify the lists, so a copy may share them.
type Change struct {
	From   []foci.Group `json:"from"`   // From lists the groups at the start of the change.
	Target []foci.Group `json:"target"` // Target lists the groups at the end.
	Groups []foci.Group `json:"groups"` // Groups lists the groups that form the quorums.
	// Previous lists the groups before the last step. It is set only in the stages Merge and Inherit.
	Previous []foci.Group `json:"previous,omitempty"`
	// Involved lists every group that may hold records of the bucket.
	Involved []foci.Group `json:"involved"`
	// Absent lists the groups that are down. The change does not wait for them, and removes them first.
	Absent []foci.Group `json:"absent,omitempty"`
	Stage  Stage        `json:"stage"`
}

// Stepped returns the group that the last step added or removed, or 0 if that step is complete.
func (c *Change) Stepped() (g foci.Group, joined bool) {
	if len(c.Previous) == 0 {
		return 0, false
	}
	larger, smaller := c.Previous, c.Groups
	if joined = len(c.Groups) > len(c.Previous); joined {
		larger, smaller = smaller, larger
	}
	return larger[slices.IndexFunc(larger, func(g foci.Group) bool { return !slices.Contains(smaller, g) })], joined
}

// Unsettled returns the group of the last step if an acknowledged write may be on only half of the groups.
// Otherwise it returns 0.
func (c *Change) Unsettled() foci.Group {
	if len(c.Groups)%2 == 1 {
		return 0
	}
	g, _ := c.Stepped()
	return g
}

// Sources returns a set of groups in which every acknowledged write and every promise is on a quorum.
func (c *Change) Sources() []foci.Group {
	if c.Unsettled() != 0 {
		return c.Previous
	}
	return c.Groups
}

// Workers returns the groups whose backends have work in the current stage.
func (c *Change) Workers() []foci.Group {
	switch g, joined := c.Stepped(); {
	case g == 0:
		return without(c.Target, c.Groups)
	case joined:
		return []foci.Group{g}
	}
	return c.Groups
}

// Ready reports whether the current stage is complete. The callback named "done" reports whether all backends of a
// group have done the stage's work.
func (c *Change) Ready(done func(foci.Group) bool) bool {
	workers, finished := c.Workers(), 0
	for _, g := range workers {
		if done(g) {
			finished++
		} else if slices.Contains(c.Target, g) && !slices.Contains(c.Absent, g) {
			return false
		}
	}
	return c.Unsettled() == 0 || finished >= foci.Quorum.Need(len(workers))
}

// Check validates a change that was read from a layout.
func (c *Change) Check() error {
	differences := len(without(c.Groups, c.Previous)) + len(without(c.Previous, c.Groups))
	valid := false
	switch c.Stage {
	case Copy, CatchUp:
		valid = len(c.Previous) == 0 && len(c.Workers()) > 0
	case Merge, Inherit:
		valid = len(c.Previous) > 0 && differences == 1
	case Finished:
	}
	if !valid || len(without(slices.Concat(c.From, c.Target, c.Groups, c.Previous), c.Involved)) > 0 {
		return foci.Errorf(foci.Invalid, "the change of groups has lists that do not fit its stage %q", foci.Clip(string(c.Stage)))
	}
	return nil
}

// without returns the groups of a that are not in b.
func without(a, b []foci.Group) []foci.Group {
	return slices.DeleteFunc(slices.Clone(a), func(g foci.Group) bool { return slices.Contains(b, g) })
}

// union returns the groups of all lists in ascending order.
func union(lists ...[]foci.Group) []foci.Group {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
