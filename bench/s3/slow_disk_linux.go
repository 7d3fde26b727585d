package main

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	saturatedCallers = 32
	// learningGets is the number of gets after a change that are reported separately from the p99.
	learningGets = 6
)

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
	sets := diskOptions{small: objectSet{300, 16}, large: objectSet{saturatedCallers, 8 << 10}, slowdown: o.diskOptions.slowdown}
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
	folders, sets := []string{"small", "large"}, []objectSet{r.small, r.large}
	if err := errors.Join(r.fill(ctx, folders[0], sets[0]), r.fill(ctx, folders[1], sets[1]), r.syncDisks()); err != nil {
		return err
	}
	var rows [2]struct {
		saturated   string
		usual, slow []time.Duration
	}
	var err error
	for i := 0; i < len(rows) && err == nil; i++ {
		err = r.measure("get "+folders[i], func(*diskRow) (err error) {
			rows[i].usual, err = r.latencies(ctx, folders[i], sets[i])
			return err
		})
		if err == nil {
			rows[i].saturated, err = r.saturate(ctx, folders[i], sets[i], r.bytesRead()/float64(len(rows[i].usual)))
		}
	}
	for i := 0; i < len(rows) && err == nil; i++ {
		rows[i].slow, err = r.latenciesWithSlowDisk(ctx, folders[i], sets[i])
	}
	if err != nil {
		return err
	}
	for i, row := range rows {
		usual, slow := percentile99(row.usual[learningGets:]), percentile99(row.slow[learningGets:])
		fmt.Fprintf(r.out, "%s\t%s\t%d KiB\t%d (of %d)\t%d (of %d)\t%.1f\t%d\t%s\n", r.build, r.title, sets[i].kib,
			usual.Milliseconds(), len(row.usual)-learningGets, slow.Milliseconds(), len(row.slow)-learningGets,
			float64(slow)/float64(usual), slices.Max(row.slow[:learningGets]).Milliseconds(), row.saturated)
	}
	return nil
}

func (r *slowDiskRun) fill(ctx context.Context, folder string, set objectSet) error {
	content := set.randomContent()
	_, _, err := load(unlimited, set.count, func(i int64) error { return r.put(ctx, folder, content, i) })
	return err
}

func percentile99(latencies []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(latencies))[(len(latencies)*99+99)/100-1]
}

// latenciesWithSlowDisk slows down the disk of the gateway's own node, which the gateway prefers. In a coded bucket, that disk
// holds data shards. A few gets first replace the gateway's measurements from the saturated phase.
func (r *slowDiskRun) latenciesWithSlowDisk(ctx context.Context, folder string, set objectSet) ([]time.Duration, error) {
	if _, err := r.getCold(ctx, folder, set, latencyCallers, 0, int(min(set.count/2, 50))); err != nil {
		return nil, err
	}
	if err := r.disks[0].slowDown(slowFactor); err != nil {
		return nil, err
	}
	latencies, err := r.latencies(ctx, folder, set)
	return latencies, errors.Join(err, r.disks[0].slowDown(1))
}

func (r *slowDiskRun) latencies(ctx context.Context, folder string, set objectSet) ([]time.Duration, error) {
	return r.getCold(ctx, folder, set, latencyCallers, r.time, 2*learningGets)
}

// saturate gets distinct objects from many callers. It returns two cells of the table: the share of bytes that the disks have
// read beyond usualBytes for each get, and the throughput. The baseline is not the object size, because the kernel reads ahead.
func (r *slowDiskRun) saturate(ctx context.Context, folder string, set objectSet, usualBytes float64) (string, error) {
	err := r.onEachDisk(func(i int) error { return r.disks[i].slowDown(saturatedFactor) })
	if err != nil {
		return "", err
	}
	var elapsed time.Duration
	gets := set.count
	err = r.measure("saturate with "+set.String(), func(*diskRow) error {
		began := time.Now()
		_, err := r.getCold(ctx, folder, set, saturatedCallers, 0, int(gets))
		elapsed = time.Since(began)
		return errors.Join(err, r.onEachDisk(func(i int) error { return r.disks[i].slowDown(1) }), r.awaitReads(ctx))
	})
	if err != nil {
		return "", err
	}
	extra := r.bytesRead()/float64(gets)/usualBytes - 1
	return fmt.Sprintf("%.0f%%\t%.1f", 100*extra, float64(gets*set.kib<<10)/1e6/elapsed.Seconds()), nil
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

// getCold gets objects until the duration d has passed and at least the given number of gets have started. It evicts the objects
// from the page cache before each pass over the set. The latencies are in the order in which the gets have started.
func (r *slowDiskRun) getCold(ctx context.Context, folder string, set objectSet, callers int, d time.Duration, gets int) ([]time.Duration, error) {
	var all []time.Duration
	began := time.Now()
	isOver := func(started int) bool { return started >= gets && time.Since(began) >= d }
	for !isOver(len(all)) {
		if err := r.onEachDisk(r.evict); err != nil {
			return nil, err
		}
		pass, errs := make([]time.Duration, set.count), make([]error, callers)
		var next atomic.Int64
		var running sync.WaitGroup
		for caller := range callers {
			running.Go(func() {
				for i := next.Add(1) - 1; i < set.count && errs[caller] == nil && !isOver(len(all)+int(i)); i = next.Add(1) - 1 {
					start := time.Now()
					errs[caller] = r.get(ctx, folder, set, i)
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
