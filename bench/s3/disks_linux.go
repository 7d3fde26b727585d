package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	minDiskBytes = 8 << 30
	pollEvery    = 250 * time.Millisecond
)

// compareOnDisks measures each system on modelled hard disks, one for each node, and prints a table for each system.
func compareOnDisks(ctx context.Context, out io.Writer, o options) error {
	systems, err := o.diskOptions.chosenDiskSystems()
	if err = errors.Join(err, o.diskOptions.validate(), canModelDisks()); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // The disks must be released.
	defer stop()
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, y := range systems {
		if y.binary == "" {
			y.binary = foci
		} else if _, err := exec.LookPath(y.binary); err != nil {
			fmt.Fprintf(os.Stderr, "skipping %s: %v\n", y.title, err)
			continue
		}
		r := &diskRun{diskOptions: o.diskOptions, diskSystem: y}
		err := r.run(ctx, dir, r.runSteps)
		if err = errors.Join(err, r.print(out)); err != nil {
			return err
		}
	}
	return nil
}

func (o diskOptions) chosenDiskSystems() (systems []diskSystem, _ error) {
	for name := range strings.SplitSeq(o.systems, ",") {
		y, err := diskSystemNamed(name, o.ssd)
		if err != nil {
			return nil, err
		}
		systems = append(systems, y)
	}
	return systems, nil
}

func (o diskOptions) validate() error {
	for step := range strings.SplitSeq(o.steps, ",") {
		if step != "" && !slices.Contains(strings.Split(allDiskSteps, ","), step) {
			return fmt.Errorf("-steps has the unknown step %q: choose from %s", step, allDiskSteps)
		}
	}
	for _, set := range []objectSet{o.small, o.large} {
		if set.count < 0 || set.kib < 1 || set.kib > 1<<20 {
			return fmt.Errorf("cannot put %d objects of %d KiB: the count must not be negative, and the size must be from 1 KiB to 1 GiB", set.count, set.kib)
		}
	}
	if o.slowdown < 1 {
		return fmt.Errorf("-slowdown is %d: it must be at least 1", o.slowdown)
	}
	if o.runs("latency") && o.small.count == 0 {
		return errors.New("the step latency gets small objects, so -small-count must be at least 1")
	}
	return nil
}

// runs reports whether -steps names a step.
func (o diskOptions) runs(step string) bool {
	return slices.Contains(strings.Split(o.steps, ","), step)
}

// diskRun is the measurement of one system.
type diskRun struct {
	diskOptions
	diskSystem
	server *server
	disks  []*hardDisk
	rows   []diskRow
	puts   int64 // puts counts the objects that the "latency" step has stored.
}

// diskRow is the cost of one step.
type diskRow struct {
	name      string
	elapsed   time.Duration
	work      diskWork      // work is the sum over all disks.
	busiest   time.Duration // busiest is the highest busy time of one disk.
	useful    int64         // useful is the number of bytes that the step has added to one disk, if the step is a transfer.
	latencies []time.Duration
}

// run creates the disks and the cluster below dir, calls steps, and removes everything.
func (r *diskRun) run(ctx context.Context, dir string, steps func(context.Context) error) (err error) {
	s := &server{system: system{name: r.title, binary: r.binary}, access: accessKey, secret: secretKey}
	if s.dir, err = os.MkdirTemp(dir, "data-"); err != nil {
		return err
	}
	r.server = s
	defer func() {
		s.stop()
		for _, disk := range r.disks {
			err = errors.Join(err, disk.release())
		}
		err = errors.Join(err, os.RemoveAll(s.dir))
	}()
	for i := range r.nodes {
		disk, err := newHardDisk(s.path("drive%d", i), max(minDiskBytes, 4*(r.small.bytes()+r.large.bytes())), r.slowdown)
		if err != nil {
			return err
		}
		r.disks = append(r.disks, disk)
	}
	s.start = r.store.create
	err = s.connect()
	if err == nil {
		err = eventually(func() error { return r.createBucket(ctx) })
	}
	if err == nil {
		err = steps(ctx)
	}
	if err != nil {
		return s.explain(err)
	}
	return nil
}

func (r *diskRun) createBucket(ctx context.Context) error {
	if exists, err := r.server.BucketExists(ctx, bucket); exists || ctx.Err() != nil {
		return err
	}
	return r.server.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})
}

// measure runs a step and adds its row. The row includes writing the dirty pages that the step leaves behind.
func (r *diskRun) measure(name string, step func(*diskRow) error) error {
	fmt.Fprintf(os.Stderr, "%s: %s\n", r.title, name)
	if err := r.syncDisks(); err != nil { // Earlier work must not count for this step.
		return err
	}
	before, err := r.diskWork()
	if err != nil {
		return err
	}
	row, began := diskRow{name: name}, time.Now()
	if err := errors.Join(step(&row), r.syncDisks()); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	row.elapsed = time.Since(began)
	after, err := r.diskWork()
	for i := range after {
		work := after[i].plus(-1, before[i])
		row.work, row.busiest = row.work.plus(1, work), max(row.busiest, work.Busy)
	}
	r.rows = append(r.rows, row)
	return err
}

func (r *diskRun) diskWork() ([]diskWork, error) {
	all := make([]diskWork, len(r.disks))
	return all, r.onEachDisk(func(i int) (err error) {
		all[i], err = r.disks[i].work()
		return err
	})
}

func (r *diskRun) syncDisks() error {
	return r.onEachDisk(func(i int) error { return r.disks[i].sync() })
}

// onEachDisk calls do concurrently with the number of each disk.
func (r *diskRun) onEachDisk(do func(i int) error) (err error) {
	results := make(chan error)
	for i := range r.disks {
		go func() { results <- do(i) }()
	}
	for range r.disks {
		err = errors.Join(err, <-results)
	}
	return err
}

// print writes the table. Each share is a ratio. The numerator is the time that one disk needs to transfer the useful
// bytes. The denominator is either the elapsed time or the busy time of the busiest disk.
func (r *diskRun) print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s\telapsed, s\tdisk time, s\tseeks\tflushes\tread, MB\twritten, MB\tshare of rate\tshare when busy\tp99, ms\n", r.title)
	for _, row := range r.rows {
		work, shares, p99 := row.work, "\t", ""
		if ideal := transferTime(row.useful).Seconds(); ideal > 0 {
			shares = fmt.Sprintf("%.2f\t%.2f", ideal*float64(r.slowdown)/row.elapsed.Seconds(), ideal/row.busiest.Seconds())
		}
		if n := len(row.latencies); n > 0 {
			slices.Sort(row.latencies)
			p99 = fmt.Sprintf("%d (of %d)", row.latencies[(n*99+99)/100-1].Milliseconds(), n)
		}
		fmt.Fprintf(w, "%s\t%.1f\t%.1f\t%d\t%d\t%d\t%d\t%s\t%s\n", row.name, row.elapsed.Seconds(), work.Busy.Seconds(),
			work.Seeks, work.Flushes, work.Read/1e6, work.Written/1e6, shares, p99)
	}
	fmt.Fprintln(w)
	return w.Flush()
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
