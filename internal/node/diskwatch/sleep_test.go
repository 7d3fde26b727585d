package diskwatch

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// spindle is a disk that may sleep. Its calls wait until the channel awake is closed.
type spindle struct {
	*Disk
	calls  atomic.Int64
	awake  atomic.Pointer[chan struct{}]
	spinUp time.Duration
	once   sync.Once
}

func newSpindle(t *testing.T, sleep *Sleep) *spindle {
	s := new(spindle)
	fs := vfs.WithErrors(vfs.NewCrashable(), func(vfs.Op) error {
		s.calls.Add(1)
		if awake := s.awake.Load(); awake != nil {
			s.once.Do(func() { time.AfterFunc(s.spinUp, func() { close(*awake) }) })
			<-*awake
		}
		return nil
	})
	s.Disk = New(Config{FS: fs, Dir: "/", Log: slog.New(slog.DiscardHandler), Sleep: sleep})
	s.Start(nil)
	t.Cleanup(s.Close)
	return s
}

// spinDown makes the next call start the disk, which takes the given time.
func (s *spindle) spinDown(spinUp time.Duration) {
	s.spinUp = spinUp
	s.awake.Store(new(make(chan struct{})))
}

func TestIdleDiskIsProbedOnceADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSpindle(t, &Sleep{IsAllowed: func() bool { return true }})
		pass(time.Minute)
		before := d.calls.Load()
		if pass(23 * time.Hour); d.calls.Load() != before {
			t.Errorf("the idle disk has had %d calls", d.calls.Load()-before)
		}
		if pass(time.Hour); d.calls.Load() == before {
			t.Error("the disk was not probed after a day")
		}
	})
}

func TestDisksWakeTogether(t *testing.T) {
	for spinUp, hangs := range map[time.Duration]uint64{20 * time.Second: 0, time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			sleep := &Sleep{IsAllowed: func() bool { return true }}
			disks := []*spindle{newSpindle(t, sleep), newSpindle(t, sleep)}
			pass(time.Hour)
			for _, d := range disks {
				d.spinDown(spinUp)
			}
			began := time.Now()
			for _, d := range disks {
				if _, err := d.FS().Stat("/"); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(began); took > spinUp+3*time.Second {
				t.Errorf("two disks that need %v have taken %v", spinUp, took)
			}
			if pass(time.Minute); disks[0].Hangs() != hangs || disks[1].Hangs() != hangs {
				t.Errorf("disks that need %v were hung %d and %d times, want %d", spinUp, disks[0].Hangs(), disks[1].Hangs(), hangs)
			}
		})
	}
}
