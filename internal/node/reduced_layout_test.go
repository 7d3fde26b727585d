package node_test

import (
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// A release before 0.9.0 may have stored a reduced layout that it got from an old gateway. The node must not use
// that layout, but must listen so that it can receive the complete layout.
func TestNodeWithAReducedLayoutListensAtItsAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := config(t)
		restart(t, cfg)
		reduced := *cfg.Layout
		reduced.Buckets = layout.Buckets{"foci.hidden-level-3": {Groups: reduced.DefaultGroups, Removed: true}}
		if err := identity.SaveLayout(cfg.FS, cfg.Dir, identity.LayoutFile, &reduced); err != nil {
			t.Fatal(err)
		}
		want := cfg.Layout.Nodes[0].Addrs[0].String()
		cfg.Layout = nil
		if s := start(t, cfg).Status(); s.Epoch != 0 || s.Addrs[0] != want {
			t.Errorf("the node has epoch %d and listens at %v, want no layout and %s", s.Epoch, s.Addrs, want)
		}
	})
}
