package store

import (
	"errors"
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

func TestFullDiskKeepsRoomForSmallWrites(t *testing.T) {
	t.Parallel()
	disk := &smallDisk{FS: vfs.NewCrashable()}
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	keys := 0
	put := func(size int) error {
		keys++
		return putPlain(b, storetest.Record(record.OpPut, fmt.Sprint(keys), 1, make([]byte, size), nil))
	}
	wantFull := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, foci.ErrNoSpace) {
			t.Fatalf("%s: got %v, want %v", what, err, foci.ErrNoSpace)
		}
	}

	disk.free.Store(40 * mib) // The copies for reads have used their part of the reserve.
	wantFull("a large put", put(64<<10))
	noError(t, put(200))
	if !b.IsFull() {
		t.Error("a small put has ended the report of a full disk")
	}

	const size = 32 << 10
	stored := 0
	for stored < 4*mib && put(size) == nil {
		stored += size
	}
	if stored == 0 || stored >= 4*mib {
		t.Fatalf("a flood of small puts has stored %d bytes", stored)
	}
	noError(t, put(200))

	disk.free.Store(32 * mib)
	wantFull("a put in the part of the reserve that deletions need", put(200))

	disk.free.Store(65 * mib)
	noError(t, put(size))
	disk.free.Store(40 * mib)
	noError(t, put(size)) // The allowance is complete again.
}
