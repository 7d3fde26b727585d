package node_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A log still contains deleted records, so even a client with all rights must not read it by position.
func TestOnlyStorageNodesReadALogByPosition(t *testing.T) {
	t.Parallel()
	g := guard(t)
	target := wire.Target{Epoch: g.node.Layout().Epoch, Group: 1, Backend: g.layout.Backends[0].ID}
	if _, err := call(t, g.link, &wire.Pull{Target: target, IDs: []foci.ID{g.query("music", "key").ID}}); err != nil {
		t.Fatal(err)
	}
	for _, m := range []codec.Message{&wire.Places{Target: target, For: 2}, &wire.PullAt{Target: target, For: 2}} {
		if _, err := call(t, g.link, m); !errors.Is(err, foci.Denied) {
			t.Errorf("%T: %v, want %v", m, err, foci.Denied)
		}
	}
}
