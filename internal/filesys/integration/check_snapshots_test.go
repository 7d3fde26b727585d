package integration

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscheck"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func (f *fixture) withVolume(use func(*volume.Volume) error) {
	v, err := volume.Open(f.Context(), f.client, bucket, volume.Options{})
	f.must(err)
	f.must(errors.Join(use(v), v.Close(f.Context())))
}

func (f *fixture) snapshot(name string) (s fsformat.Snapshot) {
	f.withVolume(func(v *volume.Volume) (err error) {
		s, err = v.CreateSnapshot(f.Context(), name)
		return err
	})
	return s
}

func (f *fixture) keys(prefix string) []string { return objectsOf(f.T, f.client, bucket).keys(prefix) }

func (f *fixture) removeEverything() {
	m := f.mount()
	f.must(errors.Join(m.RemoveAll("a"), m.RemoveAll("wide"), m.Close()))
}

func TestReclaimKeepsSnapshots(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		f.populate()
		s := f.snapshot("before")
		needed := append(f.keys(fsformat.BlockPrefix), f.keys(fsformat.PagePrefix)...)
		f.removeEverything()
		// Without the trash, the files look leaked. Without the held lists, their blocks and pages look leaked too.
		for _, lost := range []string{fsformat.TrashPrefix, fsformat.HeldPrefix} {
			for _, key := range f.keys(lost) {
				f.store(key, nil)
			}
			if r := f.check(fscheck.Options{Reclaim: true}); !r.Reclaimed {
				t.Fatalf("without %s: report %+v", lost, r)
			}
			for _, key := range needed {
				if f.get(key) == nil {
					t.Fatalf("without %s: %s was deleted", lost, key)
				}
			}
			if r := f.clean(); r.Snapshots != 1 || r.SnapshotBlocks != 4 || r.TrashBlocks != 0 {
				t.Errorf("without %s: report %+v, want four blocks in one snapshot", lost, r)
			}
		}
		f.withVolume(func(v *volume.Volume) error {
			return v.Do(t.Context(), func(c *mount.Call) error { return c.RemoveSnapshot(s.Generation) })
		})
		f.check(fscheck.Options{Reclaim: true})
		if left := slices.Concat(f.keys(fsformat.BlockPrefix), f.keys(fsformat.SavedPrefix), f.keys(fsformat.PagePrefix)); len(left) != 2 {
			t.Errorf("%q remain, want only the root and the rename page", left)
		}
	})
}

func TestCheckFindsIncompleteSnapshots(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		f.populate()
		s := f.snapshot("before")
		needed := map[string]string{
			"block": f.extent("a/one").Block.Key(), "map page": f.mapPage("a/sparse").Key(),
			"directory": f.inos["a/b"].Page().Key(), "part of a directory": f.inos["wide"].Page().Child(3).Key(),
		}
		f.removeEverything()
		f.snapshot("after")
		f.check(fscheck.Options{Reclaim: true})
		f.clean()
		needed["saved page"], _ = f.page(fsformat.Root.Page()).KeyAt(s.Generation)
		for name, key := range needed {
			f.set(key, nil)
			p := f.check(fscheck.Options{}).Problems
			if len(p) != 1 || p[0].Kind != fscheck.IncompleteSnapshot || p[0].Key != key || !strings.Contains(p[0].Detail, "before") {
				t.Errorf("%s: problems %+v, want one for %s", name, p, key)
			}
			f.undo()
		}
	})
}

// With a schedule there is always a snapshot that is newer than a leaked block.
func TestLeakedBlocksEndWithTheSnapshotsBeforeTheReclaim(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, time.Hour)
		f.populate()
		older := f.snapshot("older")
		f.removeEverything()
		f.check(fscheck.Options{Reclaim: true})
		for _, key := range f.keys(fsformat.HeldPrefix) {
			f.store(key, nil)
		}
		f.check(fscheck.Options{Reclaim: true})
		f.snapshot("newer")
		f.withVolume(func(v *volume.Volume) error {
			return v.Do(t.Context(), func(c *mount.Call) error { return c.RemoveSnapshot(older.Generation) })
		})
		f.check(fscheck.Options{Reclaim: true})
		if left := f.keys(fsformat.BlockPrefix); len(left) > 0 {
			t.Errorf("%q remain", left)
		}
	})
}
