package regroup

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
)

// Transfer returns the plan for the current stage's work on a backend. The argument named "own" is the backend's group.
// The fragments are the backend's token ranges, with their owners in all groups.
//
// The backend may be one of its own sources. The caller reports such a pull as complete without any work.
// The stage's work is done when the machine returns [rangetransfer.Finish].
func (c *Change) Transfer(own foci.Group, fragments []ring.Fragment) rangetransfer.Config {
	cfg := rangetransfer.Config{Group: own, Sets: [][]foci.Group{c.Sources()}, Switched: true}
	usable := c.Groups
	if g, joined := c.Stepped(); c.Stage == Merge && !joined {
		// Prefer the group that has left. It may have the only copy of a write at consistency level One.
		cfg.Group, cfg.Sets, usable = g, append(cfg.Sets, c.Previous), c.Previous
	}
	for _, f := range fragments {
		f.Owners = slices.DeleteFunc(slices.Clone(f.Owners), func(o ring.Member) bool { return !slices.Contains(usable, o.Group) })
		cfg.Fragments = append(cfg.Fragments, f)
	}
	return cfg
}

// MoveSets returns the sets of groups from which a refill or a range move in group g must merge the bucket.
// The result is empty if the bucket does not rely on g.
//
// A group of the original set merges even after it has left, because the other groups may still pull from it, and it
// may rejoin. No sweep drops that group's records. If a restored disk brings removed objects back, only the merge
// deletes them again.
func (c *Change) MoveSets(g foci.Group) [][]foci.Group {
	switch {
	case !slices.Contains(c.Groups, g) && !slices.Contains(c.Sources(), g) && !slices.Contains(c.From, g):
		return nil
	case c.Unsettled() != 0:
		return [][]foci.Group{c.Sources(), c.Groups}
	}
	return [][]foci.Group{c.Groups}
}
