package store

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestLostIdentityHarmsNoRecords starts a backend whose backend.json is lost. That is
// refused, with the advice to restore the file, and then everything must be there.
func TestLostIdentityHarmsNoRecords(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	m := storetest.NewModel()
	stores(t, b, m, newRecord(0, 100))
	closeIt(t, b)
	const path = "/backend/" + datadir.IdentityFile
	identity, err := vfs.ReadFile(disk, path, mib)
	if err != nil {
		t.Fatal(err)
	}
	if err := disk.Remove(path); err != nil {
		t.Fatal(err)
	}
	_, err = Open(testOptions(disk))
	wantKind(t, err, foci.Corrupt)
	if err := vfs.WriteFile(disk, path, identity); err != nil {
		t.Fatal(err)
	}
	b = open(t, testOptions(disk))
	if b.reader.NotReady() != nil {
		t.Fatal(b.reader.NotReady())
	}
	compare(t, b, m)
	closeIt(t, b)
}
