package integration

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/filesys/fscheck"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var garbage = []byte("garbage")

// damageCases lists ways to damage the populated file system, each with a problem that must be reported.
var damageCases = []struct {
	name   string
	kind   fscheck.Kind
	path   string // "inode" stands for any path that the root does not reach
	damage func(f *fixture)
}{
	{"damaged inode page", fscheck.MissingInode, "/a/one", func(f *fixture) { f.set(f.inos["a/one"].Page().Key(), garbage) }},
	{"damaged directory", fscheck.MissingInode, "/a/b", func(f *fixture) { f.set(f.inos["a/b"].Page().Key(), garbage) }},
	{"damaged root", fscheck.MissingInode, "/", func(f *fixture) { f.set(fsformat.Root.Page().Key(), garbage) }},
	{"damaged map page", fscheck.MissingPage, "/a/sparse", func(f *fixture) { f.set(f.mapPage("a/sparse").Key(), garbage) }},
	{"damaged trash", fscheck.DamagedObject, "", func(f *fixture) { f.set(fsformat.TrashID{Due: 1 << 46}.Key(), garbage) }},
	{"damaged counter", fscheck.DamagedObject, "", func(f *fixture) { f.set(fsformat.CounterKey, garbage) }},
	{"missing counter", fscheck.DamagedObject, "", func(f *fixture) { f.set(fsformat.CounterKey, nil) }},
	{"damaged catalog", fscheck.DamagedObject, "", func(f *fixture) { f.set(fsformat.CatalogKey, garbage) }},
	{"missing catalog", fscheck.DamagedObject, "", func(f *fixture) { f.set(fsformat.CatalogKey, nil) }},
	{"damaged session", fscheck.DamagedObject, "", func(f *fixture) { f.set(fsformat.SessionID(9000).Key(), garbage) }},
	{"missing part of a directory", fscheck.MissingPage, "/wide", func(f *fixture) { f.set(f.inos["wide"].Page().Child(3).Key(), nil) }},
	{"missing inode", fscheck.MissingInode, "/a/small", func(f *fixture) {
		f.setRow(f.inos["a/small"].Page(), f.inos["a/small"].RowKey(fsformat.InodeRow), "")
	}},
	{"name of a removed file", fscheck.MissingInode, "/a/one", func(f *fixture) { f.editInode("a/one", func(n *fsformat.Inode) { n.Nlink = 0 }) }},
	{"type", fscheck.WrongType, "/a/one", func(f *fixture) {
		f.setEntry("a", "one", fsformat.Entry{Ino: f.inos["a/one"], Mode: fsformat.ModeFIFO})
	}},
	{"links of a file", fscheck.WrongLinks, "/a/two", func(f *fixture) { f.setEntry("a/b", "link", fsformat.Entry{}) }},
	{"links of a directory", fscheck.WrongLinks, "/a", func(f *fixture) { f.editInode("a", func(n *fsformat.Inode) { n.Nlink++ }) }},
	{"second name of a directory", fscheck.WrongLinks, "/a/b/c", func(f *fixture) {
		f.setEntry("a", "again", fsformat.Entry{Ino: f.inos["a/b/c"], Mode: fsformat.ModeDir})
	}},
	{"parent", fscheck.WrongParent, "/a/b", func(f *fixture) { f.editInode("a/b", func(n *fsformat.Inode) { n.Parent = fsformat.Root }) }},
	{"hash", fscheck.WrongHash, "/a/lost", func(f *fixture) {
		f.setRow(f.inos["a"].Page(), fsformat.EntryKey(77, "lost"), fsformat.Entry{Ino: f.inos["a/one"], Mode: fsformat.ModeRegular}.Encode())
	}},
	{"entry in a split page", fscheck.WrongHash, "/wide/x", func(f *fixture) {
		f.setEntry("wide", "x", fsformat.Entry{Ino: f.inos["a/one"], Mode: fsformat.ModeRegular})
	}},
	{"entry count", fscheck.WrongSize, "/wide", func(f *fixture) { f.editInode("wide", func(n *fsformat.Inode) { n.Size-- }) }},
	{"extent beyond the size", fscheck.WrongSize, "/a/one", func(f *fixture) { f.editInode("a/one", func(n *fsformat.Inode) { n.Size-- }) }},
	{"inline beyond the size", fscheck.WrongSize, "/a/small", func(f *fixture) { f.editInode("a/small", func(n *fsformat.Inode) { n.Size-- }) }},
	{"size of a link", fscheck.WrongSize, "/a/symlink", func(f *fixture) { f.editInode("a/symlink", func(n *fsformat.Inode) { n.Size++ }) }},
	{"used bytes", fscheck.WrongSize, "/a/sparse", func(f *fixture) { f.editInode("a/sparse", func(n *fsformat.Inode) { n.Used++ }) }},
	{"detached cycle", fscheck.Cycle, "inode", func(f *fixture) {
		f.setEntry("a", "b", fsformat.Entry{})
		f.setEntry("a/b/c", "b", fsformat.Entry{Ino: f.inos["a/b"], Mode: fsformat.ModeDir})
		f.editInode("a/b", func(n *fsformat.Inode) { n.Parent = f.inos["a/b/c"] })
	}},
	{"unreachable directory", fscheck.Unreachable, "inode", func(f *fixture) { f.setEntry(".", "a", fsformat.Entry{}) }},
	{"unreachable file", fscheck.Unreachable, "inode", func(f *fixture) { f.setEntry("a", "one", fsformat.Entry{}) }},
	{"extent of a link", fscheck.StrayRow, "/a/symlink", func(f *fixture) { f.setExtent("a/symlink", 0, f.extent("a/one")) }},
	{"stripe in the wrong page", fscheck.StrayRow, "/a/one", func(f *fixture) { f.setExtent("a/one", 9, f.extent("a/one")) }},
	{"short block", fscheck.BadExtent, "/a/one", func(f *fixture) { f.set(f.extent("a/one").Block.Key(), content[1:]) }},
	{"missing block", fscheck.MissingBlock, "/a/b/three", func(f *fixture) { f.set(f.extent("a/b/three").Block.Key(), nil) }},
	{"shared block", fscheck.UsedTwice, "/a/b/three", func(f *fixture) { f.setExtent("a/b/three", 0, f.extent("a/one")) }},
	{"block in the trash", fscheck.UsedInTrash, "/a/one", func(f *fixture) { f.trash(fsformat.Garbage{Blocks: []fsformat.BlockID{f.extent("a/one").Block}}) }},
	{"directory in the trash", fscheck.UsedInTrash, "/a/b", func(f *fixture) { f.trash(fsformat.Garbage{Pages: []fsformat.PageID{f.inos["a/b"].Page()}}) }},
	{"map page in the trash", fscheck.UsedInTrash, "/a/sparse", func(f *fixture) { f.trash(fsformat.Garbage{Pages: []fsformat.PageID{f.mapPage("a/sparse")}}) }},
	{"counter behind", fscheck.WrongCounter, "", func(f *fixture) {
		id := fsformat.PageID{Kind: fsformat.MapPage, Num: fsformat.PageNumber(fsformat.MaxSession, 1)}
		f.set(id.Key(), (&fsformat.Page{ID: id}).Encode())
	}},
}

func TestCheckFindsDamage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		f.populate()
		r := f.clean()
		if want := int64(4*len(content) + len("small") + len("one") + farOffset); r.Directories != 5 || r.Files != wideFiles+6 || r.Blocks != 4 || r.Bytes != want {
			t.Errorf("report %+v, want %d bytes", r, want)
		}
		leak := fsformat.BlockID{Session: f.extent("a/one").Block.Session, Seq: 999}.Key()
		f.store(leak, garbage)
		for _, c := range damageCases {
			c.damage(f)
			r := f.check(fscheck.Options{Reclaim: true})
			if !slices.ContainsFunc(r.Problems, func(p fscheck.Problem) bool {
				return p.Kind == c.kind && (p.Path == c.path || c.path == "inode" && p.Path[0] != '/')
			}) {
				t.Errorf("%s: problems %+v, want %s at %q", c.name, r.Problems, c.kind, c.path)
			}
			if r.Reclaimed || f.get(leak) == nil {
				t.Errorf("%s: a block was reclaimed from a damaged file system", c.name)
			}
			f.undo()
		}
		f.store(leak, nil)
		f.clean()
	})
}

func TestReclaimDeletesLeaksAndTrash(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		f.populate()
		m := f.mount()
		for _, name := range []string{"a/sparse", "a/b/c"} {
			f.must(m.Remove(name))
		}
		f.must(m.RemoveAll("wide"))
		f.must(m.Truncate("a/b/three", 0))
		f.must(m.Close())
		if r := f.clean(); r.TrashBlocks != 2 || r.TrashBytes != int64(2*len(content)) {
			t.Errorf("report %+v, want two blocks in the trash", r)
		}

		writer := f.extent("a/one").Block.Session
		block := fsformat.BlockID{Session: writer, Seq: 999}
		page := fsformat.Page{ID: fsformat.PageID{Kind: fsformat.MapPage, Num: fsformat.PageNumber(writer, 9999)}}
		gone := []string{block.Key(), page.ID.Key(), f.extent("a/one").Block.Key(), f.mapPage("a/sparse").Key(), f.inos["wide"].Page().Child(0).Key()}
		f.store(block.Key(), garbage)
		f.store(page.ID.Key(), page.Encode())
		f.setEntry("a", "one", fsformat.Entry{})
		f.editInode("a", func(n *fsformat.Inode) { n.Size-- })
		f.editInode("a/one", func(n *fsformat.Inode) { n.Nlink = 0 })
		r := f.check(fscheck.Options{Reclaim: true})
		if r.Damage != 0 || r.LeakedBlocks != 1 || r.LeakedBytes != int64(len(garbage)) || r.LeakedPages != 1 || r.LeakedInodes != 1 || !r.Reclaimed {
			t.Errorf("report %+v, want one leak of each kind", r)
		}
		for _, key := range gone {
			if f.get(key) != nil {
				t.Errorf("%s was not deleted", key)
			}
		}
		if r := f.clean(); r.TrashBlocks != 0 || r.Files != 4 || r.Blocks != 1 {
			t.Errorf("report %+v, want four files and no trash", r)
		}
	})
}

// churn creates, rewrites, moves and removes files and directories until ctx ends.
func churn(ctx context.Context, m *focifs.FS, name string) error {
	const pause = 40 * time.Millisecond // Without a pause, the mounts would stop the clock.
	for i := 0; ctx.Err() == nil; i++ {
		dir, moved := fmt.Sprint("x/", name, i), fmt.Sprint("y/", name, i)
		steps := []func() error{
			func() error { return m.Mkdir(dir, 0o755) },
			func() error { return m.WriteFile(dir+"/f", content, 0o644) },
			func() error { return m.WriteFile(dir+"/g", content, 0o644) },
			m.Sync,
			func() error { return m.Rename(dir+"/g", "y/"+name) },
			func() error { return m.WriteFile(dir+"/f", content[1:], 0o644) },
			func() error { return m.Rename(dir, moved) },
			func() error { return m.RemoveAll(fmt.Sprint("y/", name, i-2)) },
		}
		for _, step := range steps {
			if err := step(); err != nil {
				return err
			}
			wait.For(ctx, pause)
		}
	}
	return nil
}

// Reclaiming while mounts write must not mistake their new blocks for leaks.
func TestCheckWhileMountsAreBusy(t *testing.T) {
	testmain.Slow(t)
	for _, format := range []int{fsformat.Format1, fsformat.Format2} {
		bubble.Run(t, fmt.Sprint("format ", format), func(t *testing.T) { checkWhileBusy(t, format) })
	}
}

func checkWhileBusy(t *testing.T, format int) {
	f := newFixtureOf(t, format, time.Millisecond)
	first, second := f.mount(), f.mount()
	f.client = dial(t, f.nodes, bubble.SlowNet(t, 5*time.Millisecond)) // The mounts change files during each check.
	f.must(first.Mkdir("x", 0o755))
	f.must(first.Mkdir("y", 0o755))
	ctx, stop := context.WithCancel(t.Context())
	var busy errgroup.Group
	busy.Go(func() error { return churn(ctx, first, "first") })
	busy.Go(func() error { return churn(ctx, second, "second") })
	for checked := 0; checked < testmain.Size(4, 5) && !t.Failed(); {
		r := f.check(fscheck.Options{Reclaim: true})
		if r.Damage > 0 || r.HasLeaks() {
			t.Errorf("report %+v", r)
		}
		if r.Blocks > 0 {
			if checked++; format == fsformat.Format2 && checked > 2 { // A snapshot hides earlier leaks, so the first checks have none.
				f.snapshot(fmt.Sprint("s", checked))
			}
		}
	}
	stop()
	f.must(busy.Wait())
	f.clean()
}

func TestCheckRecoversASilentMountOnlyOnRequest(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		m := f.mount()
		f.must(m.MkdirAll("a/b", 0o755))
		f.must(m.WriteFile("a/b/synced", content, 0o644))
		f.must(m.Sync())
		f.must(m.WriteFile("a/unsynced", make([]byte, 9<<20), 0o644))
		kill(m)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		// The first report of the wait comes later than the end of the mount's lease.
		if r, err := fscheck.Check(ctx, f.client, bucket, fscheck.Options{Waiting: func(string) { cancel() }}); foci.KindOf(err) != foci.Canceled {
			t.Fatalf("the check did not wait for the silent mount: %+v, %v", r, err)
		}
		f.check(fscheck.Options{RecoverSilent: true})
		if r := f.clean(); r.Directories != 3 || r.Files == 0 || r.Bytes < int64(len(content)) {
			t.Errorf("report %+v lacks the synced file", r)
		}
	})
}

// TestReclaimRewritesSparseBlocks cuts a block as an older mount does, or a mount that crashes before the rewrite.
func TestReclaimRewritesSparseBlocks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		m := f.mount()
		f.must(m.WriteFile("file", content, 0o644))
		info, err := m.Stat("file")
		f.must(err)
		f.must(m.Close())
		const kept = 3000
		ino := fsformat.Ino(info.Sys().(*focifs.Stat).Ino)
		f.inos["file"] = ino
		e := f.extent("file")
		e.Len = kept
		f.setExtent("file", 0, e)
		f.editInode("file", func(n *fsformat.Inode) { n.Size, n.Used = kept, kept })

		if r := f.check(fscheck.Options{Reclaim: true}); r.SparseBlocks != 1 || r.UnusedBytes != int64(len(content)-kept) || !r.Reclaimed {
			t.Errorf("the check reports %+v", r)
		}
		if r := f.clean(); r.SparseBlocks != 0 || r.TrashBlocks != 0 || f.get(e.Block.Key()) != nil {
			t.Errorf("the sparse block is still stored, and the second check reports %+v", r)
		}
		got, err := f.mount().ReadFile("file")
		f.must(err)
		if !slices.Equal(got, content[:kept]) {
			t.Errorf("the file has %d wrong bytes", len(got))
		}
	})
}
