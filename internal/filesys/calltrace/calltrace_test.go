package calltrace

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

type onePath string

func (p onePath) PathOf(uint64) string { return string(p) }

type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestSlowCallIsLoggedWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var outage atomic.Bool
		tracker, log := &Tracker{Outage: outage.Load}, make(lines, 10)
		go tracker.LogSlowCalls(slog.New(slog.NewTextHandler(log, nil)), t.Context().Done())
		fast, slow := tracker.Begin(Request{Op: "read"}), tracker.Begin(Request{Op: "unlink", PID: 7, Paths: onePath("/d")})
		fast.End(0)
		slow.SetName("f")
		slow.WaitsFor(mount.Wait{Kind: mount.WaitLease, Session: 3, Host: "web"})
		for _, want := range []string{`op=unlink path=/d/f pid=7 waited=10s waits_for="a lease held by session 3 on web"`, `waited=20s waits_for="a quorum"`} {
			if got := <-log; !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
			outage.Store(true)
		}
		slow.End(0)
		if time.Sleep(time.Hour); len(log) > 0 {
			t.Errorf("an ended call was logged: %s", <-log)
		}
	})
}

// follow starts a trace that blocks until the test receives its records.
func follow(t *testing.T, tracker *Tracker, minimum time.Duration) <-chan Record {
	records := make(chan Record)
	go func() {
		_ = tracker.Trace(t.Context(), minimum, func(batch []Record) error {
			for _, r := range batch {
				records <- r
			}
			return nil
		})
	}()
	synctest.Wait()
	return records
}

func TestTraceShowsLongestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := &Tracker{}
		slow := tracker.Begin(Request{Op: "write"})
		slow.WaitsFor(mount.Wait{Kind: mount.WaitFreeze})
		time.Sleep(time.Minute)
		slow.WaitsFor(mount.Wait{Kind: mount.WaitJournal})
		records := follow(t, tracker, time.Millisecond)
		if r := <-records; r.Event != Waiting || r.Wait != mount.WaitJournal {
			t.Errorf("the call in progress: %+v", r)
		}
		tracker.Begin(Request{Op: "read"}).End(0)
		slow.End(syscall.EIO)
		if r := <-records; r.Event != Done || r.Wait != mount.WaitFreeze || r.Latency != time.Minute || r.Errno != syscall.EIO {
			t.Errorf("the ended call: %+v", r)
		}
	})
}

func TestSlowReaderLosesRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := &Tracker{}
		records := follow(t, tracker, 0)
		tracker.Begin(Request{}).End(0)
		synctest.Wait()
		for range backlog + 5 {
			tracker.Begin(Request{}).End(0)
		}
		for range 1 + backlog {
			<-records
		}
		if r := <-records; r.Event != Dropped || r.Dropped != 5 {
			t.Errorf("the last record: %+v", r)
		}
	})
}
