package coded

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
)

// Take returns the [Want] for the read that a replica in group g must make to carry out an action. It picks the sources
// from the action's census: first a replica that has the shard, then the full copies, and then the other shards.
func Take(s Subject, g foci.Group, a erasure.Action, c *erasure.Census) Want {
	w := Want{Subject: s, Length: uint32(s.Size), Shard: a.Form(c.Scheme, g), IsOld: c.Scheme.IsRecoding() && a != erasure.TakeShard}
	// A conversion prefers to decode the shards. A client can forge one replica's full copy, and the conversion would
	// spread the forged content to every replica.
	avoidsCopies := a == erasure.Recode && c.Spare() >= c.Fulls()
	w.Down = slices.Clone(c.Groups)
	for i := range c.Reports {
		r := &c.Reports[i]
		if r.HasFull() && avoidsCopies {
			continue
		}
		if r.HasFull() || r.HasShard() {
			w.Down = slices.DeleteFunc(w.Down, func(g foci.Group) bool { return g == r.Group })
		}
		switch {
		case r.HasShard() && r.Shard == w.Shard:
			w.First = slices.Insert(w.First, 0, r.Group)
		case r.HasFull():
			w.First = append(w.First, r.Group)
		}
	}
	return w
}
