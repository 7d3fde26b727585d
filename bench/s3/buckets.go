package main

import (
	"context"
	"fmt"
	"io"
	"time"
)

const (
	fewBuckets = 100
	// sampledBuckets limits the number of buckets that one step creates to measure their cost. The limit keeps the
	// total number of buckets close to the number that the step is meant to test.
	sampledBuckets = 50
)

// compareBuckets measures the CPU time of creating a bucket and of enabling versioning, among few and among many buckets.
func compareBuckets(ctx context.Context, out io.Writer, o options) error {
	if err := o.validate(); err != nil {
		return err
	}
	if o.manyBuckets < fewBuckets+sampledBuckets {
		return fmt.Errorf("-many is %d: it must be at least %d", o.manyBuckets, fewBuckets+sampledBuckets)
	}
	systems, runs, err := o.runOnStores(ctx, func(ctx context.Context, column int, s *server) ([]row, error) {
		fill := o.fill
		if column > 0 {
			fill = o.fillOthers
		}
		r := bucketRun{server: s, time: o.time}
		return r.measure(ctx, o.manyBuckets, fill)
	})
	if err != nil {
		return err
	}
	return rowTable(out, systems, runs)
}

// bucketRun is the measurement of one system.
type bucketRun struct {
	*server
	time    time.Duration // time limits each measured load.
	created int64         // created is the number of buckets so far, which are numbered from 0.
}

// measure returns the rows of one system. If the system cannot create all buckets within fill, the second step uses
// the buckets that it has created.
func (r *bucketRun) measure(ctx context.Context, many int64, fill time.Duration) ([]row, error) {
	if _, _, err := r.create(ctx, callers, unlimited, fewBuckets); err != nil {
		return nil, err
	}
	few, err := r.sample(ctx)
	if err != nil {
		return nil, err
	}
	_, rate, err := r.create(ctx, callers, fill, many-r.created)
	if err != nil {
		return nil, err
	}
	rows := []row{{name: "N", target: fmt.Sprint(many), format: "%.0f (created at %.0f/s)", values: []float64{float64(r.created), rate}}}
	lots, err := r.sample(ctx)
	if err != nil {
		return nil, err
	}
	for i, name := range []string{"create a bucket", "enable versioning"} {
		rows = append(rows, row{
			name: fmt.Sprintf("%s, CPU among N / among %d", name, fewBuckets), target: "<= 2",
			format: "%.2f (%.2f ms against %.2f ms)", values: []float64{lots[i] / few[i], lots[i], few[i]},
		})
	}
	return rows, nil
}

// create adds up to count buckets, and returns their number and the rate.
func (r *bucketRun) create(ctx context.Context, callers int, d time.Duration, count int64) (int64, float64, error) {
	n, rate, err := loadFrom(callers, d, count, func(i int64) error { return r.makeBucket(ctx, "team", r.created+i) })
	r.created += n
	if err != nil {
		err = fmt.Errorf("create a bucket among %d: %w", r.created, err)
	}
	return n, rate, err
}

// sample creates some buckets, one at a time, and then enables their versioning. It returns the CPU time of
// each of the two calls, in milliseconds.
func (r *bucketRun) sample(ctx context.Context) ([]float64, error) {
	first := r.created
	creations, err := r.costOf(func() (int64, float64, error) { return r.create(ctx, 1, r.time, sampledBuckets) })
	if err != nil {
		return nil, err
	}
	changes, err := r.costOf(func() (int64, float64, error) {
		return loadFrom(1, r.time, creations.calls, func(i int64) error { return r.EnableVersioning(ctx, bucketName("team", first+i)) })
	})
	if err != nil {
		return nil, fmt.Errorf("enable versioning among %d buckets: %w", r.created, err)
	}
	return []float64{creations.cpuMillis(), changes.cpuMillis()}, nil
}
