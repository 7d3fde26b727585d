package ttlcache

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestMapIsBounded(t *testing.T) {
	start := time.Unix(1000, 0)
	m := New[int](10, time.Second)
	for i := range 100 {
		m.Set(strconv.Itoa(i), -i, start)
		if v, ok := m.Get(strconv.Itoa(i), start); !ok || v != -i {
			t.Fatalf("%d is %d, %v", i, v, ok)
		}
		if n := len(m.current) + len(m.previous); n > 20 {
			t.Fatalf("%d entries", n)
		}
	}
	if _, ok := m.Get("0", start); ok {
		t.Error("the oldest is not forgotten")
	}
	if _, ok := m.Get("99", start.Add(2*time.Second)); ok {
		t.Error("an old entry counts")
	}
	m.Forget("99")
	if _, ok := m.Get("99", start); ok {
		t.Error("it is not forgotten")
	}
}

// TestOneAsks: callers that wait for the same answer ask once, and an answer that was asked for before its key was
// forgotten is neither remembered nor given to later callers.
func TestOneAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, now := New[any](10, time.Second), time.Now()
		asked, answer := 0, make(chan any)
		find := func(got *any) {
			v, err := m.Find(t.Context(), "key", now, func(context.Context) (any, error) {
				asked++
				return <-answer, nil
			})
			if *got = v; err != nil {
				t.Error(err)
			}
		}
		var old [3]any
		for i := range old {
			go find(&old[i])
		}
		synctest.Wait()
		m.Forget("key")
		later := any("nothing")
		go find(&later)
		synctest.Wait()
		if asked != 2 {
			t.Fatalf("asked %d times, want once before the key was forgotten and once after it", asked)
		}
		answer <- "old"
		synctest.Wait()
		if _, known := m.Get("key", now); known || old != [3]any{"old", "old", "old"} {
			t.Errorf("got %v, remembered: %v", old, known)
		}
		answer <- nil
		synctest.Wait()
		if v, known := m.Get("key", now); !known || v != nil || later != nil {
			t.Errorf("later got %v, remembered: %v, %v", later, v, known)
		}
	})
}
