package store

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// The directories in testdata/format1-*.txtar were written by the store of commit 68eb331, the
// last of format 1, with fillFormat1 and segments of 4 KiB: "closed" in an orderly way,
// "killed" copied while it was open.

var format1Watermark = foci.Version{Time: 2, Nonce: 7}

const format1Epoch = 5

// format1Records is what the directories hold.
func format1Records() []record.Record {
	text := func(s string) []byte { return []byte(s) }
	records := []record.Record{
		storetest.Record(record.OpPut, "put", 10, text("first"), text("meta")),
		storetest.Record(record.OpPut, "put", 11, text("second"), nil),
		storetest.Record(record.OpAppend, "log", 20, text("a"), nil),
		storetest.Record(record.OpAppend, "log", 22, text("c"), nil),
		storetest.Record(record.OpAppend, "log", 21, text("b"), nil),
		storetest.Record(record.OpPut, "removed", 30, text("gone"), nil),
		storetest.Record(record.OpRemove, "removed", 31, nil, nil),
		storetest.Chunk(1, 0, 40, text("chunk")),
		storetest.Chunk(1, 1, 40, make([]byte, 900)),
	}
	for i := range 6 {
		records = append(records, storetest.Record(record.OpPut, fmt.Sprint("filler ", i), int64(50+i), make([]byte, 1000), nil))
	}
	return records
}

// fillFormat1 stores everything that a log can hold. It returns the hint that is left.
func fillFormat1(t *testing.T, b *Backend) hints.Hint {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(storetest.Adopt(b, format1Epoch))
	must(b.RaiseWatermark(0, ^uint64(0), format1Watermark))
	records := format1Records()
	for i, r := range records {
		_, err := storetest.Put(b, r)
		must(err)
		if i == 2 {
			must(hint(b, hints.Hint{Group: 2, ID: records[0].ID}))
			must(hint(b, hints.Hint{Group: 3, ID: r.ID}))
			follow(t, b, hints.Hint{Group: 3, ID: r.ID}, true)
		}
	}
	return hints.Hint{Group: 2, ID: records[0].ID}
}

// TestWriteFormat1 writes the directories anew, where FOCI_FORMAT1 says.
func TestWriteFormat1(t *testing.T) {
	t.Parallel()
	out := os.Getenv("FOCI_FORMAT1")
	if out == "" {
		t.Skip("FOCI_FORMAT1 names no directory")
	}
	for _, how := range []string{"closed", "killed"} {
		o := testOptions(nil)
		o.Dir, o.ID, o.SegmentBytes = t.TempDir(), foci.BackendID{0xf1}, minSegmentBytes
		b := open(t, o)
		fillFormat1(t, b)
		if how == "closed" {
			closeIt(t, b)
		}
		packed := txtar.Archive{Comment: []byte("A directory of format 1, " + how + "; see format1_test.go. The files are in base64.\n")}
		err := fs.WalkDir(os.DirFS(o.Dir), ".", func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			b, err := os.ReadFile(filepath.Join(o.Dir, path))
			packed.Files = append(packed.Files, txtar.File{Name: path, Data: []byte(base64.StdEncoding.EncodeToString(b))})
			return err
		})
		if err == nil {
			err = os.WriteFile(filepath.Join(out, "format1-"+how+".txtar"), txtar.Format(&packed), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if how == "killed" {
			closeIt(t, b)
		}
	}
}

// format1 is one of the directories, in memory.
func format1(t *testing.T, how string) *vfs.Crashable {
	t.Helper()
	return unpacked(t, "format1-"+how)
}

// unpacked is a directory of testdata, in memory.
func unpacked(t *testing.T, name string) *vfs.Crashable {
	t.Helper()
	disk := vfs.NewCrashable()
	archive, err := txtar.ParseFile(filepath.Join("testdata", name+".txtar"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range archive.Files {
		b, err := base64.StdEncoding.DecodeString(strings.ReplaceAll(string(f.Data), "\n", ""))
		if err != nil {
			t.Fatal(err)
		}
		to := "/backend/" + f.Name
		if err := vfs.MkdirAll(disk, disk.PathDir(to)); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFile(disk, to, b); err != nil {
			t.Fatal(err)
		}
	}
	return disk
}

// holdsFormat1 fails unless the backend has what the directories of format 1 hold, and
// what else is given.
func holdsFormat1(b *Backend, more ...record.Record) error {
	m := storetest.NewModel()
	for _, r := range append(format1Records(), more...) {
		if _, err := m.Add(r); err != nil {
			return err
		}
	}
	if err := storetest.Compare(withoutWatermark{b}, m); err != nil {
		return err
	}
	list, err := b.Hints().List(hints.Hint{}, 9)
	if want := (hints.Hint{Group: 2, ID: format1Records()[0].ID}); err != nil || len(list) != 1 || list[0].Hint != want {
		return fmt.Errorf("hints %v, %w", list, err)
	}
	want := record.Watermark{}.Raise(format1Watermark).Raise(foci.Version{}) // follow raises it once
	if b.Epoch() != format1Epoch || b.Watermark(foci.ID{}) != want || b.ID() != (foci.BackendID{0xf1}) {
		return fmt.Errorf("epoch %d, watermark %v, backend %v", b.Epoch(), b.Watermark(foci.ID{}), b.ID())
	}
	return nil
}

// TestFormat1IsMigrated opens directories of format 1, with their index and without:
// everything is there, new records follow, and the directory has the current format from then on.
func TestFormat1IsMigrated(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"closed", "killed"} {
		for _, lose := range []bool{false, true} {
			disk := format1(t, how)
			if lose {
				if err := disk.RemoveAll("/backend/index"); err != nil {
					t.Fatal(err)
				}
			}
			var more []record.Record
			for i := range 3 {
				b := open(t, testOptions(disk))
				if err := holdsFormat1(b, more...); err != nil {
					t.Fatalf("%s, index lost %v, start %d: %v", how, lose, i, err)
				}
				more = append(more, storetest.Record(record.OpPut, "new", int64(100+i), []byte("new"), nil))
				if _, err := storetest.Put(b, more[i]); err != nil {
					t.Fatal(err)
				}
				closeIt(t, b)
				text, err := vfs.ReadFile(disk, "/backend/"+datadir.IdentityFile, 1000)
				if err != nil || !strings.Contains(string(text), currentFormat) || strings.Contains(string(text), "unlisted") {
					t.Errorf("%s: %s, %v", datadir.IdentityFile, text, err)
				}
				if i == 1 && lose {
					if err := disk.RemoveAll("/backend/index"); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
	}
}

// TestMigrationSurvivesEveryCrash takes the power away before every change that opening
// a directory of format 1 makes.
func TestMigrationSurvivesEveryCrash(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for _, how := range []string{"closed", "killed"} {
		for k, crashed := range crashesOfMigration(t, how) {
			b := open(t, testOptions(crashed))
			if b.reader.NotReady() != nil || !b.Directory().KeepsHistory() {
				t.Fatalf("%s, crash before change %d: %v; keeps history: %v", how, k, b.reader.NotReady(), b.Directory().KeepsHistory())
			}
			wantIdentity(t, crashed, `"keep_history":true`)
			r := storetest.Record(record.OpPut, "new", 100, nil, nil)
			state, err := b.Have(r.ID, r.Version, r.Hash, record.Shard{})
			if err != nil {
				t.Fatal(err)
			}
			var more []record.Record
			if state == wire.HaveStored {
				more = append(more, r)
			}
			if err := holdsFormat1(b, more...); err != nil {
				t.Fatalf("%s, crash before change %d: %v", how, k, err)
			}
			closeIt(t, b)
		}
	}
}

// TestFormat1MustBeWhole: without a manifest each segment before the newest must be
// there.
func TestFormat1MustBeWhole(t *testing.T) {
	t.Parallel()
	for number := 1; number <= 3; number++ {
		disk := format1(t, "closed")
		if err := disk.Remove(fmt.Sprintf("/backend/segments/%016x.seg", number)); err != nil {
			t.Fatal(err)
		}
		b := open(t, testOptions(disk))
		_, _, err := b.Query(foci.ID{}, 0)
		wantKind(t, err, foci.NotReady)
		closeIt(t, b)
		text, err := vfs.ReadFile(disk, "/backend/"+datadir.IdentityFile, 1000)
		if err != nil || !strings.Contains(string(text), `"unlisted":true`) {
			t.Errorf("a damaged directory is migrated: %s, %v", text, err)
		}
	}
}

// crashesOfMigration opens a directory of format 1 and stores the record "new". It returns the disk after a crash
// before each change. The crashes alternate between losing and keeping the unsynced data.
func crashesOfMigration(t *testing.T, how string) []*vfs.Crashable {
	t.Helper()
	disk := format1(t, how)
	var mu sync.Mutex
	var crashes []*vfs.Crashable
	b := open(t, testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crashes = append(crashes, disk.Clone(vfs.Crash{Keep: len(crashes) % 2 * 100, Unit: vfs.Page}))
		}
		return nil
	})))
	_, err := storetest.Put(b, storetest.Record(record.OpPut, "new", 100, nil, nil))
	noError(t, err)
	closeIt(t, b)
	mu.Lock()
	defer mu.Unlock()
	t.Logf("%s: %d changes", how, len(crashes))
	return crashes
}
