package store

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestFileSystemsUseTheReserve(t *testing.T) {
	t.Parallel()
	disk := &smallDisk{FS: vfs.NewCrashable()}
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	for i, c := range []struct {
		access    wire.Access
		op        record.Op
		size      int
		leavesMiB uint64
	}{
		{wire.AccessData, record.OpPut, 1, 64},
		{wire.AccessAccepted, record.OpPut, 1, 48},
		{wire.AccessAccepted, record.OpPut, 20 << 10, 48},
		{wire.AccessMetadata, record.OpPut, 20 << 10, 32},
		{wire.AccessMetadata, record.OpPut, 1, 16},
		{wire.AccessData, record.OpRemove, 0, 8},
	} {
		s := wire.Store{Access: c.access, Record: storetest.Record(c.op, fmt.Sprint("key-", i), 1, make([]byte, c.size), nil)}
		disk.free.Store(c.leavesMiB << 20)
		if _, err := storetest.PutStore(b, &s); !errors.Is(err, foci.ErrNoSpace) {
			t.Errorf("%+v: %v, want %v", c, err, foci.ErrNoSpace)
		}
		disk.free.Store((c.leavesMiB + 1) << 20)
		if _, err := storetest.PutStore(b, &s); err != nil {
			t.Errorf("%+v, with one more MiB: %v", c, err)
		}
	}
}

// An idle backend never fills its open segment, so a remove by a file system must make it seal the segment.
func TestFileSystemRemoveFreesTheOpenSegment(t *testing.T) {
	t.Parallel()
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes, o.HistoryAge = 64*mib, -1
	b := open(t, o)
	defer closeIt(t, b)
	for _, r := range []record.Record{
		storetest.Record(record.OpPut, "block", 1, make([]byte, 2*mib), nil),
		storetest.Record(record.OpRemove, "block", 2, nil, nil),
	} {
		if _, err := storetest.PutStore(b, &wire.Store{Access: wire.AccessData, Record: r}); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Until(t, time.Minute, "the block's space is freed", func() error {
		err := b.Compaction().Run()
		if freed := b.Compaction().Stats().Freed; freed < 2*mib {
			return fmt.Errorf("%d bytes were freed: %w", freed, err)
		}
		return nil
	})
}

func TestReclaimableBytes(t *testing.T) {
	t.Parallel()
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes, o.HistoryAge, o.NoCompaction = 64*mib, -1, false
	b := open(t, o)
	defer closeIt(t, b)
	for i, r := range []record.Record{
		storetest.Record(record.OpPut, "block", 1, make([]byte, 2*mib), nil),
		storetest.Record(record.OpRemove, "block", 2, nil, nil),
	} {
		if _, err := storetest.PutStore(b, &wire.Store{Access: wire.AccessData, Record: r}); err != nil {
			t.Fatal(err)
		}
		if got := b.ReclaimableBytes() + b.Compaction().Stats().Freed; got/(2*mib) != uint64(i) {
			t.Fatalf("after the %v, %d bytes are reclaimable or freed", r.Op, got)
		}
	}
	testwait.Until(t, time.Minute, "nothing is left to reclaim", func() error {
		err := b.Compaction().Run()
		if left := b.ReclaimableBytes(); left > 0 {
			return fmt.Errorf("%d bytes are reclaimable: %w", left, err)
		}
		return nil
	})
}
