package bench

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"
)

func TestLoadCountsAndMeasures(t *testing.T) {
	var mu sync.Mutex
	seen := map[int64]int{}
	l := Load{Count: 500, Concurrency: 7, Ops: []Op{
		{Name: "good", Size: 10, Do: func(_ context.Context, i int64) error {
			mu.Lock()
			defer mu.Unlock()
			seen[i]++
			return nil
		}},
		{Name: "bad", Do: func(_ context.Context, i int64) error {
			mu.Lock()
			defer mu.Unlock()
			seen[i]++
			return errors.New("no")
		}},
	}}
	r := l.Run(t.Context())
	good, bad := r[0], r[1]
	if good.Count+bad.Errors != 500 || bad.Count != 0 || good.Errors != 0 || bad.FirstErr != "no" {
		t.Fatalf("%+v\n%+v", good, bad)
	}
	if len(seen) != 500 || seen[0] != 1 || seen[499] != 1 {
		t.Fatalf("ran %d different operations", len(seen))
	}
	if good.P50 <= 0 || good.P50 > good.P99 || good.P99 > good.P999 || good.P999 > good.Max {
		t.Fatalf("latencies out of order: %+v", good)
	}
	if ratio := good.Bytes / good.PerSecond; ratio < 9.9 || ratio > 10.1 {
		t.Fatalf("bytes per operation: %v", ratio)
	}
}

func TestLoadStopsWhenInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	l := Load{Count: 1 << 40, Concurrency: 2, Ops: []Op{{Do: func(context.Context, int64) error { cancel(); return nil }}}}
	if r := l.Run(ctx); r[0].Count > 4 {
		t.Fatalf("%+v", r)
	}
}

func TestLoadStopsWhenItsTimeIsOver(t *testing.T) {
	l := Load{Count: 1 << 40, Concurrency: 2, Time: time.Millisecond, Ops: []Op{{Do: func(context.Context, int64) error { return nil }}}}
	if r := l.Run(t.Context()); r[0].Count == 0 || r[0].Errors > 0 {
		t.Fatalf("%+v", r)
	}
}

func TestLoadStopsWhenNothingWorks(t *testing.T) {
	l := Load{Count: 1 << 40, Concurrency: 2, Ops: []Op{{Do: func(_ context.Context, i int64) error {
		if i < 100 {
			return nil
		}
		return errors.New("the cluster is gone")
	}}}}
	if r := l.Run(t.Context()); r[0].Count > 100 || r[0].Errors < 8 { // else it would never end
		t.Fatalf("%+v", r)
	}
}
