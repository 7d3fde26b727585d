package coder

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

func TestStallGrowsUntilAWriteSucceeds(t *testing.T) {
	var s stall
	now := time.Now()
	for i, want := range []time.Duration{1, 2, 4, 8, 16, 30, 30} {
		if first := s.refused(now); first != (i == 0) || s.refused(now) {
			t.Errorf("pause %d is reported as the first pause, or the first pause is not reported", i)
		}
		now = now.Add(want * time.Second)
		if !s.isActive(now.Add(-1)) || s.isActive(now) {
			t.Errorf("pause %d does not last %d seconds", i, want)
		}
	}
	s.refused(now)
	if s.stored(); s.isActive(now) || !s.refused(now) {
		t.Error("a successful write does not end the pauses")
	}
}

func TestRefusedResultIsThrottledAndStalls(t *testing.T) {
	var isFull atomic.Bool
	disk := vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
		if isFull.Load() && (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt) && strings.Contains(op.Path, ".seg") {
			return syscall.ENOSPC
		}
		return nil
	})
	log := slog.New(slog.DiscardHandler)
	b, err := store.Open(store.Options{FS: disk, Dir: "/b", Cluster: "test", Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Close() }() // The disk is still full.
	full := storetest.Record(record.OpPut, "key", 1, make([]byte, record.MinCoded+1), nil)
	if _, err := storetest.Put(b, full); err != nil {
		t.Fatal(err)
	}
	charged := false
	v := converter{c: New(nil, log), b: b, stalls: new(stalls), reading: b.Device().NewTask(pace.Normal, nil), pace: b.Device().NewTask(pace.Normal, func() int64 {
		charged = true
		return 0
	})}
	got := done
	isFull.Store(true)
	began := time.Now()
	v.carryOut(t.Context(), []*task{shrinking(store.HeldRecord{ID: full.ID, Bucket: "bucket", Entry: full.Entry}, func(o outcome) { got = o })})
	if got != waiting {
		t.Fatalf("shrinking on a full disk has the outcome %d, want waiting", got)
	}
	if !charged {
		t.Error("the failed attempt has bypassed the rate limit")
	}
	if !v.stalls.shrinking.isActive(began) || v.stalls.growing.isActive(began) {
		t.Error("the refusal must pause the shrinking, and nothing else")
	}
}
