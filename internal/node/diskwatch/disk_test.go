package diskwatch

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// watch starts a Disk on which each call runs before first. It must be called in a synctest bubble.
func watch(t *testing.T, before func()) *Disk {
	fs := vfs.WithErrors(vfs.NewCrashable(), func(vfs.Op) error {
		before()
		return nil
	})
	d := New(Config{FS: fs, Dir: "/", Log: slog.New(slog.DiscardHandler)})
	d.Start(nil)
	t.Cleanup(d.Close)
	return d
}

// pass lets simulated time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestIdleDiskIsFoundHungWithin15Seconds(t *testing.T) {
	for offset := time.Duration(0); offset < 3*time.Second; offset += 100 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			var frozen atomic.Bool
			thaw := make(chan struct{})
			d := watch(t, func() {
				if frozen.Load() {
					<-thaw
				}
			})
			pass(time.Minute + offset)
			frozen.Store(true)
			if pass(9 * time.Second); d.Refusal() != nil {
				t.Errorf("hung after 9 s: %v", d.Refusal())
			}
			if pass(4 * time.Second); foci.KindOf(d.Refusal()) != foci.NotReady {
				t.Errorf("not hung after 13 s: %v", d.Refusal())
			}
			close(thaw)
			if pass(time.Second); d.Refusal() != nil {
				t.Errorf("hung 1 s after the thaw: %v", d.Refusal())
			}
		})
	}
}

func TestSlowDiskIsNotHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := watch(t, func() { <-time.After(9 * time.Second) })
		if pass(time.Hour); d.Hangs() != 0 {
			t.Errorf("a disk that takes 9 s for each call was declared hung %d times", d.Hangs())
		}
	})
}

type countingHolder struct{ released atomic.Int32 }

func (h *countingHolder) Release(error) { h.released.Add(1) }

func TestHungDiskBlocksNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw, finish := make(chan struct{}), make(chan struct{})
		d := watch(t, func() { <-thaw })
		var blocked, gone countingHolder
		defer d.Unhold(d.Hold(&blocked))
		d.Unhold(d.Hold(&gone))

		if err := d.Run(func() { <-thaw }); err == nil {
			t.Error("Run reports that blocked work has finished")
		}
		if err := d.Run(func() { t.Error("Run starts work on a hung disk") }); err == nil {
			t.Error("Run succeeds on a hung disk")
		}
		var order []int
		d.Apply(func() { <-finish; order = append(order, 1) })
		d.Apply(func() { order = append(order, 2) })
		if pass(time.Minute); blocked.released.Load() != 1 || gone.released.Load() != 0 {
			t.Errorf("holders were released %d and %d times, want 1 and 0", blocked.released.Load(), gone.released.Load())
		}

		close(thaw)
		if pass(time.Minute); d.Refusal() == nil {
			t.Error("the disk is back in service before the deferred work has finished")
		}
		close(finish)
		if pass(time.Second); d.Refusal() != nil || !slices.Equal(order, []int{1, 2}) {
			t.Errorf("refusal %v and order %v, want none and [1 2]", d.Refusal(), order)
		}
	})
}

// TestServiceTimeOfAnIdleDisk checks that the probes alone measure a disk.
func TestServiceTimeOfAnIdleDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const usual, slow = 8 * time.Millisecond, 160 * time.Millisecond
		var delay atomic.Int64
		delay.Store(int64(usual))
		d := watch(t, func() { <-time.After(time.Duration(delay.Load())) })
		pass(6 * time.Minute)
		delay.Store(int64(slow))
		pass(6 * time.Minute)
		if present, best := d.ServiceTime(); present != slow || best != usual {
			t.Errorf("the service time is %v and was %v at best, want %v and %v", present, best, slow, usual)
		}
	})
}
