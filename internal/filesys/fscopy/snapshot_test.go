package fscopy

import (
	"errors"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestChangesDuringTheCopyAreLeftOut(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	nodes, err := testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(1), Groups: 1})
	must(err)
	defer func() { must(nodes.Close()) }()
	c, err := client.Dial(ctx, client.Config{Remotes: nodes.Addrs, Logger: testcluster.Logger()})
	must(err)
	defer c.Close()
	must(focifs.Create(ctx, c, "home", focifs.CreateOptions{}))
	m, err := focifs.Open(ctx, c, "home", focifs.Options{})
	must(err)
	must(m.WriteFile("earlier", make([]byte, 5000), 0o644))
	f, err := openFreezer(ctx, c, "home", Options{})
	must(err)
	s := newCopy(c, f)
	defer s.Close()

	must(s.copyFrozen(ctx, c, Options{}))
	if pages := s.Keys(fsformat.PagePrefix); len(pages) > 0 {
		t.Errorf("the pages %q were read while the mounts were paused", pages)
	}
	must(errors.Join(m.Remove("earlier"), m.Mkdir("later", 0o755), m.Close()))
	must(s.copySnapshot(ctx, Options{}))

	root, err := s.Page(fsformat.Root.Page())
	must(err)
	if entries := root.WithPrefix(fsformat.EntryPrefix); len(entries) != 1 || entries[0].EntryName() != "earlier" {
		t.Errorf("the root has the entries %q", entries)
	}
	if tree, err := s.Tree(ctx); err != nil || tree.Damaged > 0 || len(tree.Blocks) != 1 || len(tree.pages) != 3 {
		t.Errorf("tree %+v, %v; want the root, the rename page, and the page and block of one file", tree, err)
	}
}
