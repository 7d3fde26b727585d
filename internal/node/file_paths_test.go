package node_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestNamesStayOutOfFilePaths watches every file operation of a node while it stores, reads and lists objects.
func TestNamesStayOutOfFilePaths(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const marker = "from-client"
		var operations atomic.Int64
		cfg := config(t)
		cfg.FS = vfs.WithErrors(cfg.FS, func(op vfs.Op) error {
			operations.Add(1)
			if strings.Contains(op.Path, marker) {
				t.Errorf("the path %q contains a client's input", op.Path)
			}
			return nil
		})
		n := start(t, cfg)
		l := dial(t, n)
		operations.Store(0)
		list := &wire.List{Target: target(cfg.Layout), Bucket: marker, After: marker}
		list.Backend = cfg.Layout.Backends[0].ID
		for _, key := range []string{marker, "../" + marker, "/" + marker} {
			s := store(cfg.Layout, key, marker)
			s.Record.Name.Bucket = marker
			s.Record.ID = foci.ObjectID(s.Record.Name)
			s.Record.Seal()
			fetch := &wire.Fetch{Target: target(cfg.Layout), ID: s.Record.ID, MaxBytes: 100}
			for _, m := range []codec.Message{s, fetch, list} {
				if _, err := call(t, l, m); err != nil {
					t.Fatalf("%T of %q: %v", m, key, err)
				}
			}
		}
		if operations.Load() == 0 {
			t.Error("no file operation was observed")
		}
		if err := n.Seal(); err != nil {
			t.Error(err)
		}
	})
}
