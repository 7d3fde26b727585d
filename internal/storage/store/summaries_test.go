package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/diskcost"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// awaitSummaries waits until exactly the sealed segments have summaries.
func awaitSummaries(t *testing.T, b *Backend) {
	t.Helper()
	testwait.Until(t, storetest.Patience, "the sealed segments have summaries", func() error {
		exists, err := b.reader.Files().Summarized()
		entries := b.compaction.Manifest().Entries()
		for _, e := range entries[:len(entries)-1] {
			if !exists[e.Number] {
				return fmt.Errorf("segment %d has no summary", e.Number)
			}
		}
		if len(exists) != len(entries)-1 {
			return fmt.Errorf("%d summaries for %d sealed segments", len(exists), len(entries)-1)
		}
		return err
	})
}

// addSummaries opens a stopped backend, and keeps it open until all its sealed segments have summaries.
func addSummaries(t *testing.T, o Options) {
	t.Helper()
	o.WritesSummaries = true
	b := open(t, o)
	awaitSummaries(t, b)
	closeIt(t, b)
}

func isInLog(path string) bool { return strings.Contains(path, "/segments") }

// TestStartAndRebuildDoNotSeekPerRecord counts the seeks in the log at two sizes. The records are too far apart for a sequential read.
func TestStartAndRebuildDoNotSeekPerRecord(t *testing.T) {
	t.Parallel()
	const perSegment, size = 6, 280 << 10
	var starts []int
	for _, segments := range []int{3, testmain.Size(12, 30)} {
		disk := diskcost.New(vfs.NewCrashable())
		o := testOptions(disk)
		o.WritesSummaries, o.SegmentBytes = true, perSegment*size+size/2
		b := open(t, o)
		awaitSummaries(t, b)
		disk.Take()
		payload := make([]byte, size)
		for i := range segments*perSegment + 1 {
			storeAll(t, b, storetest.Record(record.OpPut, fmt.Sprint("key", i), 1, payload, nil))
		}
		awaitSummaries(t, b)
		if c := disk.Take().Sum(isInLog); c.Read > size {
			t.Errorf("writing %d segments and their summaries has read %d bytes of the log", segments, c.Read)
		}
		closeIt(t, b)

		disk.Take()
		b = open(t, o)
		starts = append(starts, disk.Take().Sum(isInLog).Seeks)
		closeIt(t, b)

		noError(t, disk.RemoveAll("/backend/index"))
		disk.Take()
		b = open(t, o)
		rebuild := disk.Take().Sum(isInLog)
		t.Logf("%d segments: a start takes %d seeks in the log, and a rebuild %+v", segments, starts[len(starts)-1], rebuild)
		if want := starts[0] + 4*(segments+2); rebuild.Seeks > want || b.Stats().Records != uint64(segments*perSegment+1) {
			t.Errorf("rebuilding %d segments takes %d seeks for %d records, want at most %d seeks", segments, rebuild.Seeks, b.Stats().Records, want)
		}
		closeIt(t, b)
	}
	if starts[1] > starts[0] {
		t.Errorf("the seeks of a start grow with the segments: %v", starts)
	}
}

func TestOldSegmentsGetSummaries(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o, _ := withKeys(compactOptions(disk))
	b := open(t, o)
	var all []record.Record
	put := func() {
		all = append(all, secretRecord(record.OpPut, fmt.Sprint("key", len(all)), 1, 3000, marked))
		storeAll(t, b, all[len(all)-1])
	}
	for range 8 {
		put()
	}
	if found := filesWith(t, disk, "/backend", "FOCI HDR"); len(found) > 0 {
		t.Errorf("the old segments have summaries: %v", found)
	}
	closeIt(t, b)
	o.WritesSummaries = true
	b = open(t, o)
	for range 8 {
		put()
	}
	awaitSummaries(t, b)
	closeIt(t, b)
	wantNoPlainText(t, disk)
	noError(t, disk.RemoveAll("/backend/index"))
	b = open(t, o)
	defer closeIt(t, b)
	for _, r := range all {
		wantServed(t, b, r)
	}
}

// TestUnopenedSegmentHidesNothing damages a segment that is not opened at startup. A second backend has older
// versions at the same offsets.
func TestUnopenedSegmentHidesNothing(t *testing.T) {
	t.Parallel()
	fill := func(at int64) (*vfs.Crashable, record.Record) {
		disk := vfs.NewCrashable()
		b := open(t, testOptions(disk))
		r := storetest.Record(record.OpPut, "key", at, []byte(fmt.Sprint("content ", at)), nil)
		storeAll(t, b, r)
		for i := range 3 {
			endSegment(t, b)
			storeAll(t, b, newRecord(i, 10))
		}
		closeIt(t, b)
		addSummaries(t, testOptions(disk))
		return disk, r
	}
	other, _ := fill(1)
	foreign, err := vfs.ReadFile(other, firstSegment, maxSegmentBytes)
	noError(t, err)
	for name, harm := range map[string]func([]byte) []byte{
		"shortened": func(b []byte) []byte { return b[:80] },
		"foreign":   func([]byte) []byte { return foreign },
	} {
		disk, r := fill(2)
		content, err := vfs.ReadFile(disk, firstSegment, maxSegmentBytes)
		noError(t, err)
		noError(t, vfs.WriteFile(disk, firstSegment, harm(content)))
		b := open(t, testOptions(disk))
		if state, err := b.Have(r.ID, r.Version, r.Hash, record.Shard{}); state != wire.HaveStored && foci.KindOf(err) != foci.Corrupt {
			t.Errorf("%s: the record's state is %v (%v)", name, state, err)
		}
		wantKind(t, fetchContent(b, &r), foci.Corrupt)
		b = withoutIndex(t, b, disk)
		wantKind(t, b.LogDamage(), foci.NotReady)
		closeIt(t, b)
	}
}
