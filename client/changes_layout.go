package client

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/feed"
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

func (l feedLayout) SwitchedTwice(e foci.Epoch) bool {
	recent := l.layout.Recent
	return e > l.layout.Epoch || e < l.layout.Since || len(recent) >= 2 && e < recent[len(recent)-2].Epoch
}
