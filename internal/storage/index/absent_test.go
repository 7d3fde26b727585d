package index

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

func setNames(t *testing.T, x *Index, op record.Op, from, to int) {
	t.Helper()
	commit(t, x, func(r *Rows) error {
		for i := from; i < to; i++ {
			if err := r.SetName(foci.Name{Bucket: "queue", Key: fmt.Sprintf("%05d", i)}, single(op, i)); err != nil {
				return err
			}
		}
		return nil
	})
}

func skipFromStart(t *testing.T, x *Index, markers bool) Absent {
	t.Helper()
	a, err := x.SkipAbsent(Range{Bucket: "queue"}, markers, 1<<20)
	if err != nil {
		t.Error(err)
	}
	return a
}

func TestQueueReadsEachRemovedKeyOnce(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	setNames(t, x, record.OpPut, 0, 3000)
	for end := 100; end < 3000; end += 100 {
		setNames(t, x, record.OpRemove, end-100, end)
		if a := skipFromStart(t, x, false); a.Rows != 100 || a.Next != fmt.Sprintf("%05d", end) {
			t.Fatalf("after %d removals: %+v", end, a)
		}
	}
	setNames(t, x, record.OpPut, 1500, 1501)
	if a := skipFromStart(t, x, false); a.Rows != 0 || a.Next != "01500" {
		t.Fatalf("with a key inside the run: %+v", a)
	}
	setNames(t, x, record.OpRemove, 1500, 1501)
	if a := skipFromStart(t, x, false); a.Rows != 1 || a.Next != "02900" {
		t.Fatalf("after that key's removal: %+v", a)
	}
}

func TestDeleteMarkerEndsOnlyARunOfVersions(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	setNames(t, x, record.OpRemove, 0, 500)
	setNames(t, x, record.OpPut, 500, 501)
	for _, markers := range []bool{false, true} {
		skipFromStart(t, x, markers)
	}
	setNames(t, x, record.OpMarker, 200, 201)
	for markers, want := range map[bool]string{false: "00500", true: "00200"} {
		if a := skipFromStart(t, x, markers); a.Rows != 0 || a.Next != want {
			t.Errorf("with markers=%v: %+v, want %s", markers, a, want)
		}
	}
}

// A scan that has missed a concurrent commit must not remember that the key of that commit is absent.
func TestCommitDuringAScanIsNotHidden(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	setNames(t, x, record.OpRemove, 0, 500)
	lower, upper := keyBounds("queue", "", "")
	pending := &run{from: string(lower), to: string(upper), isPending: true}
	x.absent.begin(pending)
	setNames(t, x, record.OpPut, 100, 101)
	x.absent.end(pending, string(nameKey(nil, "queue", "00500")))
	if a := skipFromStart(t, x, false); a.Rows != 0 || a.Next != "00100" {
		t.Errorf("%+v", a)
	}
}
