package client

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// feedLayout implements [feed.Layout].
type feedLayout struct {
	layout *layout.Snapshot
	bucket string
}

func (l feedLayout) Backends(g foci.Group) (all []feed.Backend) {
	for i := range l.layout.Backends {
		if b := &l.layout.Backends[i]; b.Group == g {
			all = append(all, feed.Backend{ID: b.ID, Owns: len(b.Points) > 0})
		}
	}
	return all
}

func (l feedLayout) Owner(g foci.Group, c *wire.Changed) foci.BackendID {
	owner, _, _ := l.layout.Owner(g, c.ObjectID(l.bucket))
	return owner
}

func (l feedLayout) Owned(g foci.Group, b foci.BackendID) []wire.TokenRange {
	return l.layout.Ring.Owned(ring.Member{Group: g, Backend: b})
}

func (l feedLayout) Covers(groups []foci.Group, need int, counts func(foci.Group, foci.BackendID) bool) bool {
	return l.layout.Quorum(groups, need).Reached(func(id foci.BackendID) ring.Coverage {
		if counts(l.layout.Backend(id).Group, id) {
			return ring.Complete // A merging backend refuses the feed's requests.
		}
		return ring.Absent
	})
}

func (l feedLayout) Switched(e foci.Epoch) bool {
	once, _ := l.layout.OwnersSwitched(e)
	return once || e > l.layout.Epoch
}

func (l feedLayout) SwitchedTwice(e foci.Epoch) bool {
	_, twice := l.layout.OwnersSwitched(e)
	return twice || e > l.layout.Epoch
}
