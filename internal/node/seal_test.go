package node_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestSealedStoreNamesTheEpoch: a store that its backend refuses because the layout has
// changed while it waited is answered with the epoch that the sender needs.
func TestSealedStoreNamesTheEpoch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := divided(t)
		if err := g.node.Seal(); err != nil {
			t.Fatal(err)
		}
		_, err := call(t, g.dial(t, g.node), g.store("photos", "other"))
		if !errors.Is(err, foci.StaleLayout) || peer.StaleEpoch(err) != g.layout.Epoch {
			t.Errorf("%v, epoch %d, want %v and epoch %d", err, peer.StaleEpoch(err), foci.StaleLayout, g.layout.Epoch)
		}
	})
}
