package store

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// copyDir replaces a directory of one disk by that of another.
func copyDir(t *testing.T, from, to vfs.FS, dir string) {
	t.Helper()
	if err := to.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := vfs.MkdirAll(to, dir); err != nil {
		t.Fatal(err)
	}
	names, err := from.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		b, err := vfs.ReadFile(from, from.PathJoin(dir, name), 1<<30)
		if err == nil {
			err = vfs.WriteFile(to, to.PathJoin(dir, name), b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestIndexOlderThanARemoval puts copies of the index from before compactions in its
// place. One whose cursor is in a segment that is gone is rebuilt. Another may have rows
// of versions that were dropped: those are corrupt. What counts is answered in any case.
func TestIndexOlderThanARemoval(t *testing.T) {
	t.Parallel()
	disk, live := halfLive(t)
	var old []*vfs.Crashable
	keep := func() { old = append(old, disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})) }
	for round := range 3 {
		keep()
		b := open(t, compactOptions(disk))
		for i := range live {
			if i%3 == round {
				live[i].Version.Time += int64(2000 + round)
				live[i].Seal()
				if _, err := storetest.Put(b, live[i]); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := b.reader.Index().Flush(); err != nil {
			t.Fatal(err)
		}
		keep()
		compactNow(t, b)
		closeIt(t, b)
	}
	rebuilt := 0
	for i, was := range old {
		clone := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
		copyDir(t, was, clone, "/backend/index")
		log := new(warnings)
		o := compactOptions(clone)
		o.Logger = slog.New(log)
		b := open(t, o)
		rebuilt += int(log.n.Load())
		for k := range live {
			r := &live[k]
			v, _, err := b.Query(r.ID, 0)
			if err != nil || v.Base != r.Version || v.Count != 1 {
				t.Fatalf("copy %d: query %v: %+v, %v", i, r.Name, v, err)
			}
			f := &wire.Fetch{ID: r.ID, From: r.Version, MaxBytes: foci.MaxPayload}
			if _, body, err := b.Fetch(f, nil); err != nil || !bytes.Equal(body, r.Payload) {
				t.Fatalf("copy %d: fetch %v: %d bytes, %v", i, r.Name, len(body), err)
			}
			f.From = foci.Version{}
			if _, _, err := b.Fetch(f, nil); err != nil {
				wantKind(t, err, foci.Corrupt)
			}
		}
		closeIt(t, b)
	}
	if rebuilt == 0 || rebuilt == len(old) {
		t.Errorf("%d of %d copies are rebuilt", rebuilt, len(old))
	}
}
