package store

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestConcurrentBackendsShareALimit(t *testing.T) {
	t.Parallel()
	const limit, reserve = 28 * mib, 16 * mib
	o, payload := testOptions(vfs.OS()), make([]byte, 256<<10)
	o.Dir, o.Disk, o.ReserveBytes, o.SegmentBytes, o.HistoryAge = t.TempDir(), NewDisk(), reserve, mib, -1
	o.Disk.SetLimit(limit)
	main := o.Dir
	var all []*Backend
	for i := range 3 {
		b := open(t, o)
		defer b.Close()
		all, o.Dir = append(all, b), datadir.ExtraDir(main, foci.BackendID{byte(i + 1)})
	}
	put := func(b *Backend, i int) error {
		return putPlain(b, storetest.Record(record.OpPut, fmt.Sprint(i), 1, payload, nil))
	}
	var writers sync.WaitGroup
	stored := make([]int, len(all))
	for i, b := range all {
		writers.Go(func() {
			for stored[i] < 60 && put(b, stored[i]) == nil {
				stored[i]++
			}
		})
	}
	writers.Wait()
	size, err := datadir.DiskSize(o.FS, main)
	if space := all[1].DiskSpace(); err != nil || size > limit-reserve+mib || size < 4*mib || space.Total != limit-reserve {
		t.Fatalf("the files have %d bytes, and the disk reports %+v: %v", size, space, err)
	}

	o.Disk.SetLimit(size / 2)
	for i, b := range all {
		if err := put(b, -1); !errors.Is(err, foci.ErrNoSpace) {
			t.Fatalf("a put above the limit returns %v", err)
		}
		for key := range stored[i] {
			if key%3 != 0 {
				noError(t, putPlain(b, storetest.Record(record.OpRemove, fmt.Sprint(key), 2, nil, nil)))
			}
		}
		noError(t, b.Compaction().Run())
	}
	if left, _ := datadir.DiskSize(o.FS, main); left > size-2*mib {
		t.Errorf("%d of %d bytes remain after a compaction above the limit", left, size)
	}
	o.Disk.SetLimit(limit)
	noError(t, put(all[0], -1))
}

func TestSpaceOfMovedRangesReturnsAfterARestart(t *testing.T) {
	t.Parallel()
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes = 256 << 10
	b := open(t, o)
	putObjects(t, b, 1000, 1<<10)
	before := b.Stats().LogBytes
	_, err := b.Ranges().Forget(t.Context(), []ring.TokenRange{{Last: math.MaxUint64 / 4}}, 1, func(int) {})
	noError(t, err)
	b.Compaction().ReclaimMoved()
	noError(t, b.Close())

	o.NoCompaction = false
	b = open(t, o)
	defer b.Close()
	testwait.True(t, time.Minute, "the pass ends", func() bool {
		_, err := o.FS.Stat(o.Dir + "/" + datadir.ReclaimFile)
		return err != nil
	})
	if after := b.Stats().LogBytes; after > before*85/100 {
		t.Errorf("the log has shrunk only from %d to %d bytes", before, after)
	}
}
