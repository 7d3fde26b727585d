package node_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// A node that was skipped when the upgrade was finalized may return with its old release.
func TestOldNodeCannotLeadTheKeepers(t *testing.T) {
	t.Parallel()
	const statusRequest, appendEntries, requestVote = 1, 3, 4 // The first byte of a keeper message is its kind.
	for _, level := range []feature.Level{feature.Protection, feature.Recovery} {
		cfg := atLevel(config(t), level)
		old := dialWith(t, start(t, cfg), mesh.Config{
			Cluster: "test", Role: foci.RoleData, Node: cfg.Layout.Nodes[1].ID, Incarnation: 1, Protocols: wire.Protocols{Min: 1, Max: 6},
		})
		for _, kind := range []byte{statusRequest, appendEntries, requestVote} {
			_, err := ask(t, old, wire.MethodKeep, nil, []byte{kind})
			refused := err != nil && strings.Contains(err.Error(), "does not support the cluster's feature level")
			if want := level == feature.Recovery && kind != statusRequest; refused != want {
				t.Errorf("level %d, kind %d: got %v, want a refusal of the release: %t", level, kind, err, want)
			}
		}
	}
}

// A skipped node can get a reduced layout from an old gateway. After its upgrade, the node must not use
// that layout, but must listen so that it can receive the complete layout.
func TestNodeWithAReducedLayoutListensAtItsAddress(t *testing.T) {
	t.Parallel()
	cfg := config(t)
	restart(t, cfg)
	if err := identity.SaveLayout(cfg.FS, cfg.Dir, identity.LayoutFile, cfg.Layout.ForProtocol(6)); err != nil {
		t.Fatal(err)
	}
	want := cfg.Layout.Nodes[0].Addrs[0].String()
	cfg.Layout = nil
	if s := start(t, cfg).Status(); s.Epoch != 0 || s.Addrs[0] != want {
		t.Errorf("the node has epoch %d and listens at %v, want no layout and %s", s.Epoch, s.Addrs, want)
	}
}
