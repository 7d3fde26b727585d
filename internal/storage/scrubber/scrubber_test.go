package scrubber

import (
	"bytes"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

func FuzzSaved(f *testing.F) {
	d := saved{backend: foci.BackendID{1}, bad: new(damage.List)}
	f.Add(d.append(nil))
	d.state = scrub.State{Pass: 3, Phase: scrub.Log, Began: 5, At: scrub.Place{Segment: 2, Offset: 64}, Total: 1000, Done: 10}
	d.bad.Add(damage.Record{Segment: 2, Offset: 64, End: 128, ID: foci.ID{1}, Seen: 4})
	f.Add(d.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := saved{bad: new(damage.List)}
		if err := d.parse(b); err != nil {
			if foci.KindOf(err) != foci.Corrupt {
				t.Fatal(err)
			}
			return
		}
		if again := d.append(nil); !bytes.Equal(again, b) {
			t.Fatalf("%x became %x", b, again)
		}
	})
}

// FuzzSavedFields is FuzzSaved behind the checksum, which the fuzzer does not find.
func FuzzSavedFields(f *testing.F) {
	d := saved{bad: new(damage.List)}
	b := d.append(nil)
	f.Add(b[12 : len(b)-4])
	f.Fuzz(func(t *testing.T, fields []byte) {
		d := saved{bad: new(damage.List)}
		b := append(append([]byte(magic), 1, 0, 0, 0), fields...)
		b = appendChecksum(b)
		if d.parse(b) == nil && !bytes.Equal(d.append(nil), b) {
			t.Fatalf("%x became %x", b, d.append(nil))
		}
	})
}

// of makes the scrub of a log of segments with 64 to 1000 bytes.
func of(fs vfs.FS, visible segment.Pos, entries ...segment.Entry) *Scrubber {
	return New(Config{
		FS: fs, Dir: "/", Now: func() int64 { return 1000 }, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Damage: new(damage.List),
		Source: &fakeSource{segments: func() []segment.Entry { return entries }, visible: visible}, Delay: time.Hour, Device: pace.NewDevice(),
	})
}

// TestWhatIsRead: segments that are being removed, or are gone, are passed over; the
// newest is read as far as the index goes, and no segment beyond what the log was when
// the pass began.
func TestWhatIsRead(t *testing.T) {
	s := of(vfs.NewCrashable(), segment.Pos{Segment: 7, Offset: 500},
		segment.Entry{Number: 2, Sealed: 1000, State: segment.Removing},
		segment.Entry{Number: 4, Sealed: 1000, State: segment.Live},
		segment.Entry{Number: 6, Sealed: 800, State: segment.Live},
		segment.Entry{Number: 7, State: segment.Live})
	for _, c := range []struct {
		at, end scrub.Place
		number  uint64
		length  uint32
	}{
		{scrub.Place{}, scrub.Place{Segment: 7, Offset: 400}, 4, 1000},
		{scrub.Place{Segment: 4, Offset: 500}, scrub.Place{Segment: 7, Offset: 400}, 4, 1000},
		{scrub.Place{Segment: 5}, scrub.Place{Segment: 7, Offset: 400}, 6, 800},
		{scrub.Place{Segment: 5}, scrub.Place{Segment: 6, Offset: 400}, 6, 400},
		{scrub.Place{Segment: 7}, scrub.Place{Segment: 7, Offset: 400}, 7, 400},
		{scrub.Place{Segment: 7}, scrub.Place{Segment: 9, Offset: 400}, 7, 500},
		{scrub.Place{Segment: 7}, scrub.Place{Segment: 6, Offset: 400}, 0, 0},
		{scrub.Place{Segment: 8}, scrub.Place{Segment: 9, Offset: 400}, 0, 0},
	} {
		number, length, ok := s.segmentFrom(c.at, c.end)
		if number != c.number || length != c.length || ok != (c.number > 0) {
			t.Errorf("from %v to %v: segment %d up to %d", c.at, c.end, number, length)
		}
	}
	if s.live(2) || s.live(3) || !s.live(7) {
		t.Error("a segment counts that does not, or not one that does")
	}
}

// gatedSource is a backend that allows one step, which blocks until release is closed.
type gatedSource struct {
	fakeSource
	release chan struct{}
	uses    atomic.Int64
}

func (g *gatedSource) Use() error {
	if g.uses.Add(1) > 1 {
		return io.ErrClosedPipe
	}
	<-g.release
	return nil
}

func (g *gatedSource) Done() {}

// startGated starts a scrubber whose first pass is due in an hour.
func startGated(fs vfs.FS) (*Scrubber, *gatedSource) {
	s, source := of(fs, segment.Pos{}), &gatedSource{release: make(chan struct{})}
	source.segments = func() []segment.Entry { return nil }
	s.cfg.Source = source
	s.Start()
	synctest.Wait()
	return s, source
}

// TestStop checks that Stop ends a waiting scrubber at once, and that the scrubber does no step afterwards.
func TestStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, source := startGated(vfs.NewCrashable())
		close(source.release)
		began := time.Now()
		s.Stop()
		s.Stop()
		of(vfs.NewCrashable(), segment.Pos{}).Stop() // This scrubber was never started.
		if waited := time.Since(began); waited != 0 {
			t.Errorf("Stop waited %v", waited)
		}
		s.Ask()
		time.Sleep(24 * time.Hour)
		if steps := source.uses.Load(); steps != 0 {
			t.Errorf("the scrubber began %d steps after Stop", steps)
		}
	})
}

// TestStopDuringAStep checks that Stop waits for the running step and then saves the position.
func TestStopDuringAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewCrashable()
		var failed, stopped atomic.Bool
		s, source := startGated(vfs.WithErrors(disk, func(op vfs.Op) error {
			if op.Path == "/scrub.tmp" && !failed.Swap(true) { // The goroutine's own save fails, so only Stop can save.
				return io.ErrClosedPipe
			}
			return nil
		}))
		s.Ask()
		synctest.Wait()
		go func() {
			s.Stop()
			stopped.Store(true)
		}()
		synctest.Wait()
		if stopped.Load() {
			t.Error("Stop returned during a step")
		}
		close(source.release)
		synctest.Wait()
		if !stopped.Load() {
			t.Fatal("Stop did not return after the step")
		}
		if saved := of(disk, segment.Pos{}).m.State(); saved != s.m.State() || saved.Pass != 1 {
			t.Errorf("the saved position is %+v, want %+v in the first pass", saved, s.m.State())
		}
	})
}

// TestUnsavedPosition: a position that cannot be saved is tried again.
func TestUnsavedPosition(t *testing.T) {
	disk := vfs.NewCrashable()
	refuse := true
	fs := vfs.WithErrors(disk, func(op vfs.Op) error {
		if refuse && op.Path == "/scrub.tmp" {
			return io.ErrClosedPipe
		}
		return nil
	})
	s := of(fs, segment.Pos{Segment: 1, Offset: 64})
	s.m.Begun(2000, scrub.Place{Segment: 1, Offset: 64}, 64)
	if s.save(); !s.changed() {
		t.Error("what was not saved counts as saved")
	}
	refuse = false
	if s.save(); s.changed() {
		t.Error("what was saved does not count")
	}
	if again := of(disk, segment.Pos{}).m.State(); again != s.m.State() {
		t.Errorf("%+v", again)
	}
}

// fakeSource is an idle backend. A call of a method that it does not define panics.
type fakeSource struct {
	Source
	index    *index.Index
	segments func() []segment.Entry
	visible  segment.Pos
	damaged  func(error)
}

func (f *fakeSource) Index() *index.Index       { return f.index }
func (f *fakeSource) Segments() []segment.Entry { return f.segments() }
func (f *fakeSource) Visible() segment.Pos      { return f.visible }
func (f *fakeSource) IndexDamaged(err error)    { f.damaged(err) }
