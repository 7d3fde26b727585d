package node_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TestOldBackupIsRefusedOnceChunksMayBeShared: a restore of such a backup could leave a copy without
// its claim.
func TestOldBackupIsRefusedOnceChunksMayBeShared(t *testing.T) {
	t.Parallel()
	g := guard(t)
	pull := func() error {
		target := wire.Target{Epoch: g.node.Layout().Epoch, Group: 1, Backend: g.layout.Backends[0].ID}
		_, err := call(t, g.link, &wire.Pull{Target: target, IDs: []foci.ID{g.query("music", "key").ID}, Part: wire.PullAll})
		return err
	}
	if err := pull(); err != nil {
		t.Fatalf("without the object model: %v", err)
	}
	next, err := g.layout.EditLevel().Raise(feature.ObjectModel)
	if err == nil {
		err = g.node.Adopt(next)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := pull(); !errors.Is(err, foci.Invalid) {
		t.Errorf("protocol 2: %v, want %v", err, foci.Invalid)
	}
	g.become(t, "*=rw,admin", 3)
	if err := pull(); err != nil {
		t.Errorf("protocol 3: %v", err)
	}
}
