package coder

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

// heldRecords returns records in ID order. Each object has three records, so the queue fills up in the middle of an object.
func heldRecords(n int, form record.Form) []store.HeldRecord {
	all := make([]store.HeldRecord, n)
	for i := range all {
		all[i].Bucket, all[i].Entry.Shard.Form, all[i].Entry.Version.Time = "media", form, int64(i)
		binary.BigEndian.PutUint64(all[i].ID[:], uint64(1+i/3))
	}
	return all
}

// scanAndTry lists the records and tries each listed record once. It returns the records that are not done.
func scanAndTry(q *queue, all []store.HeldRecord, try func(index int) outcome) []store.HeldRecord {
	now, finished := time.Now(), map[int64]bool{}
	q.beginScan("stamp")
	for _, r := range all {
		q.offer(r, now)
	}
	q.scanned("stamp")
	due, _ := q.take(now, false)
	for _, r := range due {
		o := try(int(r.Entry.Version.Time))
		finished[r.Entry.Version.Time] = o == done
		q.attempted(r, o, now)
	}
	return slices.DeleteFunc(all, func(r store.HeldRecord) bool { return finished[r.Entry.Version.Time] })
}

// TestExpansionEndsDespiteManyIgnoredRecords hides one needed record among more ignored records than the queue holds.
func TestExpansionEndsDespiteManyIgnoredRecords(t *testing.T) {
	for _, form := range []record.Form{record.FormShard, record.FormUnwritten} {
		for _, needed := range []int{0, maxQueued, 2*maxQueued + 9} {
			var q queue
			all, attempts := heldRecords(2*maxQueued+10, form), 0
			for scans := 0; scans == 0 || !q.isExpanded("media", "stamp"); scans++ {
				if scans == 10 {
					t.Fatalf("form %d, record %d: the expansion does not end", form, needed)
				}
				all = scanAndTry(&q, all, func(index int) outcome {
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
	var q queue
	all, tried := heldRecords(3*maxQueued, record.FormMissing), map[int]bool{}
	for range 2 {
		scanAndTry(&q, all, func(index int) outcome { tried[index] = true; return lost })
	}
	if len(tried) != len(all) {
		t.Errorf("%d of %d records were tried", len(tried), len(all))
	}
}
