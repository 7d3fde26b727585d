package coder

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const testCapacity = 16

// heldRecords returns records whose time is their index.
func heldRecords(n int, form record.Form) []store.HeldRecord {
	all := make([]store.HeldRecord, n)
	for i := range all {
		all[i].Bucket, all[i].Entry.Shard.Form, all[i].Entry.Version.Time, all[i].Entry.Size = "media", form, int64(i), 10
		binary.BigEndian.PutUint64(all[i].ID[:], uint64(1+i/3))
	}
	return all
}

// sweepAndTry gives each record one attempt, as a sweep does. It returns the records that are not done.
func sweepAndTry(t *testing.T, q *queue, all []store.HeldRecord, try func(index int) outcome) []store.HeldRecord {
	now, finished := time.Now(), map[int64]bool{}
	q.beginSweep()
	for page := range slices.Chunk(all, testCapacity/2) {
		q.swept("stamp", page, false)
		due, _ := q.take(now, false)
		for _, r := range due {
			o := try(int(r.Entry.Version.Time))
			finished[r.Entry.Version.Time] = o == done
			q.attempted(r, o, now)
		}
		if q.isExpanded("media", "stamp") || len(q.records) > 2*testCapacity {
			t.Fatalf("the expansion ends during the sweep, or the queue has grown to %d records", len(q.records))
		}
	}
	q.swept("stamp", nil, true)
	return slices.DeleteFunc(all, func(r store.HeldRecord) bool { return finished[r.Entry.Version.Time] })
}

// TestExpansionEndsDespiteManyIgnoredRecords hides one needed record among more ignored records than the queue holds.
func TestExpansionEndsDespiteManyIgnoredRecords(t *testing.T) {
	for _, form := range []record.Form{record.FormShard, record.FormUnwritten} {
		for _, needed := range []int{0, testCapacity, 2*testCapacity + 9} {
			q := queue{capacity: testCapacity}
			all, attempts := heldRecords(2*testCapacity+10, form), 0
			for sweeps := 0; sweeps == 0 || !q.isExpanded("media", "stamp"); sweeps++ {
				if sweeps == 2 {
					t.Fatalf("form %d, record %d: the expansion does not end", form, needed)
				}
				all = sweepAndTry(t, &q, all, func(index int) outcome {
					if index != needed {
						return ignored
					}
					attempts++
					return []outcome{waiting, done}[attempts-1]
				})
			}
			if attempts != 2 {
				t.Errorf("form %d: the expansion ended before record %d was converted", form, needed)
			}
		}
	}
}

func TestLostRecordsKeepNoRecordOut(t *testing.T) {
	q := queue{capacity: testCapacity}
	all, tried := heldRecords(5*testCapacity, record.FormMissing), map[int]bool{}
	sweepAndTry(t, &q, all, func(index int) outcome { tried[index] = true; return lost })
	backlog, _ := q.backlog("stamp")
	if _, hasDropped := q.state(); len(tried) != len(all) || backlog["media"].Lost != int64(len(all)) || !hasDropped {
		t.Errorf("%d of %d records were tried, the backlog is %+v, and another sweep is due: %t", len(tried), len(all), backlog, hasDropped)
	}
}
