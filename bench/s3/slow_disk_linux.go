package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"text/tabwriter"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// slowFactor is the slowdown of the slow disk.
	slowFactor = 20
	// saturatedFactor is the slowdown of all disks in the saturated phase. It makes the disks the bottleneck instead of the CPU.
	saturatedFactor = 2

	latencyCallers   = 2
	saturatedCallers = 16
	// learningGets is the number of gets directly after a change. Their latency is reported separately from the p99.
	learningGets = 6
	// percentileGets is the number of gets that a p99 needs to differ from the maximum.
	percentileGets = 200
)

// spacedSet is a set of objects that are stored between filler objects, which are never read. Without the fillers, the kernel's
// read-ahead would cache other objects of the set. Gets would then not be cold, and their cost would depend on the choice of replicas.
type spacedSet struct {
	objectSet
	folder  string
	stride  int64 // stride is the number of stored objects for each object of the set.
	inOrder bool  // inOrder stores one object at a time, which guarantees the spacing.
}

var (
	smallGets = spacedSet{objectSet{200, 16}, "small", 8, false}
	largeGets = spacedSet{objectSet{32, 4 << 10}, "large", 3, true}
)

// stored describes the objects together with the fillers.
func (s spacedSet) stored() objectSet { return objectSet{s.count * s.stride, s.kib} }

// slowDiskRun measures one build of Foci with one redundancy.
type slowDiskRun struct {
	diskRun
	build string
	time  time.Duration // time is the duration of each measurement of latency.
	out   io.Writer
}

// measureSlowDisk prints the latency of cold gets with and without a slow disk, and the bytes that saturated disks read.
func measureSlowDisk(ctx context.Context, out io.Writer, o options) error {
	if err := errors.Join(o.validate(), canModelDisks()); err != nil {
		return err
	}
	if o.diskOptions.slowdown < 1 {
		return fmt.Errorf("-slowdown is %d: it must be at least 1", o.diskOptions.slowdown)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // The disks must be released.
	defer stop()
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "build\tsystem\tgets\tusual p99, ms\tslow p99, ms\tratio\tslowest first get, ms\tsaturated: extra bytes\tMB/s")
	sets := diskOptions{small: smallGets.stored(), large: largeGets.stored(), slowdown: o.diskOptions.slowdown}
	for _, name := range []string{"foci", "foci-4+2"} {
		for _, build := range [][2]string{{"baseline", o.baseline}, {"current", foci}} {
			r := &slowDiskRun{diskRun: diskRun{diskOptions: sets}, build: build[0], time: o.time, out: w}
			r.diskSystem, err = diskSystemNamed(name, false)
			r.binary = build[1]
			if err == nil && r.binary != "" {
				err = r.run(ctx, dir, r.steps)
			}
			if err != nil {
				return errors.Join(err, w.Flush())
			}
		}
	}
	return w.Flush()
}

func (r *slowDiskRun) steps(ctx context.Context) error {
	if err := r.awaitReady(ctx, r.nodes); err != nil {
		return err
	}
	for _, set := range []spacedSet{smallGets, largeGets} {
		if err := r.measureSet(ctx, set); err != nil {
			return err
		}
	}
	return nil
}

// measureSet runs all phases with one set of objects, and prints a row.
func (r *slowDiskRun) measureSet(ctx context.Context, set spacedSet) error {
	if err := errors.Join(r.fill(ctx, set), r.syncDisks()); err != nil {
		return err
	}
	if err := r.restartCold(ctx); err != nil { // The gateway must forget the overload of the previous set.
		return err
	}
	if err := r.warmUp(ctx, set); err != nil {
		return err
	}
	var usual []time.Duration
	err := r.measure("get "+set.folder, func(*diskRow) (err error) {
		usual, err = r.latencies(ctx, set)
		return errors.Join(err, r.awaitReads(ctx))
	})
	if err != nil {
		return err
	}
	usualBytes := r.bytesRead() / float64(len(usual))
	slow, err := r.latenciesWithSlowDisk(ctx, set)
	if err != nil {
		return err
	}
	if err := r.restartCold(ctx); err != nil { // The gateway must forget the slow disk.
		return err
	}
	saturated, err := r.saturate(ctx, set, usualBytes)
	if err != nil {
		return err
	}
	first, slow := slow[:learningGets], slow[learningGets:]
	fmt.Fprintf(r.out, "%s\t%s\t%d KiB\t%d (of %d)\t%d (of %d)\t%.1f\t%d\t%s\n", r.build, r.title, set.kib,
		percentile99(usual).Milliseconds(), len(usual), percentile99(slow).Milliseconds(), len(slow),
		float64(percentile99(slow))/float64(percentile99(usual)), slices.Max(first).Milliseconds(), saturated)
	return nil
}

func (r *slowDiskRun) fill(ctx context.Context, set spacedSet) error {
	content := set.randomContent()
	put := func(i int64) error {
		if i%set.stride != 0 {
			return r.put(ctx, set.folder+"-filler", content, i)
		}
		return r.put(ctx, set.folder, content, i/set.stride)
	}
	if !set.inOrder {
		_, _, err := load(unlimited, set.stored().count, put)
		return err
	}
	for i := range set.stored().count {
		if err := put(i); err != nil {
			return err
		}
	}
	return nil
}

func percentile99(latencies []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(latencies))[(len(latencies)*99+99)/100-1]
}

// warmUp gets each object once, so that the index is cached and the gateway has measured the disks.
func (r *slowDiskRun) warmUp(ctx context.Context, set spacedSet) error {
	_, err := r.getCold(ctx, set, latencyCallers, func(started int, _ time.Duration) bool { return started >= int(set.count) })
	return errors.Join(err, r.awaitReads(ctx))
}

// latenciesWithSlowDisk slows down the disk of the gateway's own node, which the gateway prefers. In a coded bucket, that disk
// holds data shards.
func (r *slowDiskRun) latenciesWithSlowDisk(ctx context.Context, set spacedSet) ([]time.Duration, error) {
	if err := r.disks[0].slowDown(slowFactor); err != nil {
		return nil, err
	}
	latencies, err := r.latencies(ctx, set)
	return latencies, errors.Join(err, r.disks[0].slowDown(1))
}

// latencies gets objects for the measuring time. It continues for up to three times as long if the gets are too few for a p99.
func (r *slowDiskRun) latencies(ctx context.Context, set spacedSet) ([]time.Duration, error) {
	return r.getCold(ctx, set, latencyCallers, func(started int, elapsed time.Duration) bool {
		return started >= learningGets+percentileGets && elapsed >= r.time || started >= 2*learningGets && elapsed >= 3*r.time
	})
}

// saturate gets objects from many callers. It returns two cells of the table: the share by which the disks' reads
// exceed usualBytes per get, and the throughput. The baseline is usualBytes instead of the object size, because the
// kernel reads ahead. The first pass does not count, because during that pass the gateway spends the hedge budget that
// it has accumulated.
func (r *slowDiskRun) saturate(ctx context.Context, set spacedSet, usualBytes float64) (string, error) {
	slowDown := func(factor int) error { return r.onEachDisk(func(i int) error { return r.disks[i].slowDown(factor) }) }
	var gets []time.Duration
	var elapsed time.Duration
	runFor := func(d time.Duration) (err error) {
		began := time.Now()
		gets, err = r.getCold(ctx, set, saturatedCallers, func(started int, e time.Duration) bool { return started >= int(set.count) && e >= d })
		elapsed = time.Since(began)
		return errors.Join(err, r.awaitReads(ctx))
	}
	err := slowDown(saturatedFactor)
	if err == nil {
		err = runFor(0)
	}
	if err == nil {
		err = r.measure("saturate with "+set.String(), func(*diskRow) error { return runFor(r.time) })
	}
	if err = errors.Join(err, slowDown(1)); err != nil {
		return "", err
	}
	extra := r.bytesRead()/float64(len(gets))/usualBytes - 1
	return fmt.Sprintf("%.0f%%\t%.1f", 100*extra, float64(int64(len(gets))*set.kib<<10)/1e6/elapsed.Seconds()), nil
}

// bytesRead returns the bytes that all disks have read in the latest step.
func (r *slowDiskRun) bytesRead() float64 { return float64(r.rows[len(r.rows)-1].work.Read) }

// awaitReads waits until the disks have finished the reads of canceled requests.
func (r *slowDiskRun) awaitReads(ctx context.Context) error {
	for before := int64(-1); ; {
		all, err := r.diskWork()
		var sum diskWork
		for _, work := range all {
			sum = sum.plus(1, work)
		}
		if err != nil || sum.Read == before {
			return err
		}
		before = sum.Read
		if err := pause(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// getCold gets objects until isEnough returns true. It evicts the objects
// from the page cache before each pass over the set. The latencies are in the order in which the gets have started.
func (r *slowDiskRun) getCold(ctx context.Context, set spacedSet, callers int, isEnough func(started int, elapsed time.Duration) bool) ([]time.Duration, error) {
	var all []time.Duration
	began := time.Now()
	isOver := func(started int) bool { return isEnough(started, time.Since(began)) }
	for !isOver(len(all)) {
		if err := r.onEachDisk(r.evict); err != nil {
			return nil, err
		}
		pass, errs := make([]time.Duration, set.count), make([]error, callers)
		order := rand.Perm(int(set.count)) // In log order, the read-ahead of one disk would serve several gets.
		var next atomic.Int64
		var running sync.WaitGroup
		for caller := range callers {
			running.Go(func() {
				for i := next.Add(1) - 1; i < set.count && errs[caller] == nil && !isOver(len(all)+int(i)); i = next.Add(1) - 1 {
					start := time.Now()
					errs[caller] = r.get(ctx, set.folder, set.objectSet, int64(order[i]))
					pass[i] = time.Since(start)
				}
			})
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(pass, func(d time.Duration) bool { return d == 0 })...)
	}
	return all, nil
}

// evict removes the log of node i from the page cache.
func (r *slowDiskRun) evict(i int) error {
	files, err := filesBelow(r.server.dataDir(i) + "/segments")
	for path := range files {
		if f, errOpen := os.Open(path); errOpen == nil { // Compaction may have removed the file.
			err = errors.Join(err, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
		}
	}
	return err
}
