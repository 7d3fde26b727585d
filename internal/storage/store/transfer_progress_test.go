package store

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestProgress is there after a kill, with its age.
func TestProgress(t *testing.T) {
	t.Parallel()
	disk, now := vfs.NewCrashable(), int64(1e18)
	o := testOptions(disk)
	o.Now = func() int64 { return now }
	b := open(t, o)
	if p, _ := b.Ranges().TransferProgress(); p != nil {
		t.Errorf("a new backend has %q", p)
	}
	for _, text := range []string{"half", "all but one"} {
		if err := b.Ranges().SaveTransferProgress([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	o.FS = disk.Clone(vfs.Crash{Unit: vfs.Page})
	now += int64(time.Minute)
	for what, b := range map[string]*Backend{"the same start": b, "the next start": open(t, o)} {
		if p, age := b.Ranges().TransferProgress(); string(p) != "all but one" || age != time.Minute {
			t.Errorf("%s: got %q of %v ago", what, p, age)
		}
		closeIt(t, b)
	}
	flip(t, o.FS, "/backend/"+datadir.TakeoverFile, 40)
	b = open(t, o)
	defer closeIt(t, b)
	if p, _ := b.Ranges().TransferProgress(); p != nil {
		t.Errorf("a damaged note is believed: %q", p)
	}
}

// TestProgressIsNotAhead of the log. The segments are put back from an older copy, and the note is
// not.
func TestProgressIsNotAhead(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	b := open(t, o)
	older := disk.Clone(vfs.Crash{Unit: vfs.Page})
	if _, err := storetest.Put(b, storetest.Record(record.OpPut, "key", 1, []byte("x"), nil)); err != nil {
		t.Fatal(err)
	}
	if err := b.Ranges().SaveTransferProgress([]byte("key")); err != nil {
		t.Fatal(err)
	}
	note, err := vfs.ReadFile(disk, "/backend/"+datadir.TakeoverFile, mib)
	if err == nil {
		err = vfs.WriteFile(older, "/backend/"+datadir.TakeoverFile, note)
	}
	if err != nil {
		t.Fatal(err)
	}
	closeIt(t, b)
	o.FS = older
	b = open(t, o)
	defer closeIt(t, b)
	if _, err := storetest.Put(b, storetest.Record(record.OpPut, "another key", 1, make([]byte, 1000), nil)); err != nil {
		t.Fatal(err) // the log is longer than the note says by now
	}
	if p, _ := b.Ranges().TransferProgress(); p != nil {
		t.Errorf("the log does not have what %q says", p)
	}
}
