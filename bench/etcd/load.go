package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// store is a system under test: Foci or etcd.
type store interface {
	// change returns a function that updates a key by compare-and-set, without contention. If
	// strict is set, the Foci object accepts only compare-and-set writes. etcd needs no such mode.
	change(ctx context.Context, key string, strict bool) (func() error, error)
	// compete returns a function that retries a compare-and-set until it succeeds, despite other
	// writers or killed members. If apart is set, callers share no state.
	compete(ctx context.Context, key string, apart bool) (func() error, error)
	// lock returns a function that acquires and releases the named lock once.
	lock(ctx context.Context, name string) (func() error, error)
	// processes returns the members that run in separate processes.
	processes() []*member
	io.Closer
}

// load is one row of the table.
type load struct {
	what    string
	callers int
	wanted  string
	toOne   bool // compare with the previous row, which has one caller
	begin   func(s store, ctx context.Context, caller int) (func() error, error)
}

func loads() (all []load) {
	each := func(what string, begin func(s store, ctx context.Context, name string) (func() error, error)) {
		for _, n := range []int{1, 16, 64} {
			all = append(all, load{what, n, "1.5 ×", false, func(s store, ctx context.Context, i int) (func() error, error) {
				return begin(s, ctx, fmt.Sprint(what, "-", n, "-", i))
			}})
		}
	}
	each("compare-and-set", func(s store, ctx context.Context, name string) (func() error, error) {
		return s.change(ctx, name, false)
	})
	each("compare-and-set, strict", func(s store, ctx context.Context, name string) (func() error, error) {
		return s.change(ctx, name, true)
	})
	each("lock + unlock", func(s store, ctx context.Context, name string) (func() error, error) { return s.lock(ctx, name) })
	one := func(apart bool) func(s store, ctx context.Context, _ int) (func() error, error) {
		return func(s store, ctx context.Context, _ int) (func() error, error) {
			return s.compete(ctx, "one-key", apart)
		}
	}
	return append(all,
		load{"one lock", 8, "3 ×", false, func(s store, ctx context.Context, _ int) (func() error, error) { return s.lock(ctx, "one") }},
		load{"one key", 1, "", false, one(false)},
		load{"one key", 64, "0.5 × of one caller", true, one(false)},
		load{"one key, callers apart", 64, "", false, one(true)})
}

// result holds the throughput and latencies of a load.
type result struct {
	rate    float64 // operations per second
	p50     time.Duration
	p99     time.Duration
	slowest time.Duration
}

// median returns the median of each field, computed independently.
func median(all []result) result {
	return result{
		middle(all, func(r result) float64 { return r.rate }), middle(all, func(r result) time.Duration { return r.p50 }),
		middle(all, func(r result) time.Duration { return r.p99 }), middle(all, func(r result) time.Duration { return r.slowest }),
	}
}

func middle[T cmp.Ordered](all []result, of func(result) T) T {
	var values []T
	for _, r := range all {
		values = append(values, of(r))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// run runs a load for the duration d. If the function during is not nil, run calls it concurrently
// with the load.
func run(ctx context.Context, s store, l load, d time.Duration, during func() error) (r result, err error) {
	var mu sync.Mutex
	var all []time.Duration
	var errs []error
	var calls []func() error
	for i := range l.callers {
		call, err := l.begin(s, ctx, i)
		if err == nil {
			err = call() // warm up, so that initial setup is not measured
		}
		if err != nil {
			return r, err
		}
		calls = append(calls, call)
	}
	var wg sync.WaitGroup
	began := time.Now()
	for _, call := range calls {
		wg.Go(func() {
			var took []time.Duration
			var err error
			for err == nil && time.Since(began) < d {
				at := time.Now()
				err = call()
				took = append(took, time.Since(at))
			}
			mu.Lock()
			defer mu.Unlock()
			all, errs = append(all, took...), append(errs, err)
		})
	}
	if during != nil {
		err = during()
	}
	wg.Wait()
	elapsed := time.Since(began)
	if err := errors.Join(append(errs, err)...); err != nil {
		return r, err
	}
	slices.Sort(all)
	return result{float64(len(all)) / elapsed.Seconds(), all[len(all)/2], all[len(all)*99/100], all[len(all)-1]}, nil
}

// killed kills each member in turn while eight keys are being updated. It returns the longest
// time that an update took, including retries.
func killed(ctx context.Context, s store, d time.Duration) (worst result, err error) {
	l := load{callers: 8, begin: func(s store, ctx context.Context, i int) (func() error, error) {
		return s.compete(ctx, fmt.Sprint("kill-", i), true)
	}}
	for _, m := range s.processes() {
		r, err := run(ctx, s, l, d, func() error {
			time.Sleep(d / 2)
			return m.kill()
		})
		if err == nil {
			err = m.start()
		}
		if err != nil {
			return worst, fmt.Errorf("with %s killed: %w", m.Name, err)
		}
		worst.slowest = max(worst.slowest, r.slowest)
	}
	return worst, nil
}
