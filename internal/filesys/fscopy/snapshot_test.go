package fscopy

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startHome starts a cluster that has the file system home.
func startHome(t *testing.T) *client.Client {
	nodes := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
	c, err := client.Dial(t.Context(), client.Config{Remotes: nodes.Addrs, Network: nodes.Network, Logger: testcluster.Logger()})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, focifs.Create(t.Context(), c, "home", focifs.CreateOptions{}))
	return c
}

func TestChangesDuringTheCopyAreLeftOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), startHome(t)
		m, err := focifs.Open(ctx, c, "home", focifs.Options{WriteBack: true})
		must(t, err)
		must(t, m.WriteFile("earlier", make([]byte, 5000), 0o644))
		f, err := openFreezer(ctx, c, "home", Options{})
		must(t, err)
		s := newCopy(c, f)
		defer s.Close()

		must(t, s.copyFrozen(ctx, Options{}))
		if pages := s.Keys(fsformat.PagePrefix); len(pages) > 0 {
			t.Errorf("the pages %q were read while the mounts were paused", pages)
		}
		must(t, errors.Join(m.Remove("earlier"), m.Mkdir("later", 0o755), m.Close()))
		must(t, s.copySnapshot(ctx, Options{}))

		root, err := s.Page(fsformat.Root.Page())
		must(t, err)
		if entries := root.WithPrefix(fsformat.EntryPrefix); len(entries) != 1 || entries[0].EntryName() != "earlier" {
			t.Errorf("the root has the entries %q", entries)
		}
		if tree, err := s.Tree(ctx); err != nil || tree.Damaged > 0 || len(tree.Blocks) != 1 || len(tree.pages) != 3 {
			t.Errorf("tree %+v, %v; want the root, the rename page, and the page and block of one file", tree, err)
		}
	})
}

// A restored file system must not reuse the ID of a session that holds a lease in the backup.
func TestExportedCounterCoversSessionsThatStartDuringTheCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), startHome(t)
		s, err := Take(ctx, c, "home", Options{})
		must(t, err)
		defer s.Close()
		m, err := focifs.Open(ctx, c, "home", focifs.Options{WriteBack: true})
		must(t, err)
		if err := errors.Join(m.Remove("missing"), m.Close()); !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		// Simulate a slow copy, which reads the pages after these changes.
		must(t, Fetch(ctx, s.session, "home", fsformat.PagePrefix, s.addPage))

		tree, err := s.Tree(ctx)
		must(t, err)
		exported := map[string][]byte{}
		must(t, s.Export(ctx, tree, func(o Object) error { exported[o.Key] = o.Data; return nil }))
		counter, err := fsformat.DecodeCounter(exported[fsformat.CounterKey])
		must(t, err)
		root, err := fsformat.DecodePage(fsformat.Root.Page(), exported[fsformat.Root.Page().Key()])
		if must(t, err); root.Holder > counter.Last {
			t.Errorf("session %d has the lease of the root, but the counter is at %d", root.Holder, counter.Last)
		}
	})
}
