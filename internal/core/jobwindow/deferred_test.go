package jobwindow

import (
	"testing"
	"time"
)

func TestDeferredKeysAreNoOutage(t *testing.T) {
	s := newScript(1 << 20)
	began := s.now
	s.read(numbered("k", 900)...)
	if n := len(s.run(0, always(Deferred))); n != 900 {
		t.Errorf("%d keys were tried at once, want all", n)
	}
	if st := s.Status(); st.Down || st.Failing != 900 || s.cursor() != "1" || !s.Through().Equal(began) {
		t.Errorf("status %+v with cursor %s", st, s.cursor())
	}
	s.read(numbered("later", 100)...)
	if n := len(s.run(time.Hour, always(Deferred))); n > 15*3600 {
		t.Errorf("an hour of waiting caused %d attempts", n)
	}
	s.run(s.Wake(s.now).Sub(s.now), always(Delivered))
	if !s.Empty() {
		t.Errorf("after the first delivery, the status is %+v", s.Status())
	}
}

func TestDeferredKeysDoNotStopTheFeed(t *testing.T) {
	s := newScript(recordSize("first", 1))
	s.read("first")
	s.run(0, always(Deferred))
	overflowed := s.now
	for _, prefix := range numbered("k", 30) {
		if !s.CanRead() {
			t.Fatalf("the window is full before %s, and the status is %+v", prefix, s.Status())
		}
		s.read(numbered(prefix+"-", 100)...)
		s.run(0, always(Deferred))
	}
	if p, _ := s.Checkpoint(); p.Cursor != "31" || !p.Comparison.Needed() || p.Comparison.Since.After(overflowed) {
		t.Errorf("the position is %+v, want a comparison that covers the dropped keys", p)
	}
}

func TestNoCheckpointPassesADroppedKeyWithoutAComparison(t *testing.T) {
	s := newScript(1)
	s.read("deferred")
	s.read("slow")
	s.Next(s.now)
	s.Next(s.now)
	s.Finish("deferred", Result{Outcome: Deferred}, s.now)
	if p, _ := s.Checkpoint(); p.Cursor != "0" && !p.Comparison.Needed() {
		t.Errorf("the position %+v loses the deferred key", p)
	}
}
