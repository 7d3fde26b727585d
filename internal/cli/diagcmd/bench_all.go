package diagcmd

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
)

func benchAllCommand(a *command.App) *cobra.Command {
	remote := command.Remote{TimeoutPerOperation: true}
	limits := limitFlags{time: 500 * time.Millisecond}
	o := bench.AllOptions{}
	c := &cobra.Command{
		Use:   "all",
		Short: "Benchmark puts and gets of several sizes, and print one table",
		Long: `Measure puts and gets of 1 KiB, 64 KiB and 4 MiB. Each row shows the throughput, the latency, the CPU
time per operation, and the highest memory use of any node.

RATIO compares the throughput with a limit of this machine: the disk for puts, and plain TCP for gets.
foci help bench describes the limits.

One run takes one to two minutes. It stores 2.5 GiB per replica, and then removes the objects. An
interrupted run leaves its objects in the bucket foci-bench.

  # Run every load once
  foci bench all
  # Print the medians of five runs as JSON
  foci bench all --runs 5 --json
  # Run a quick check without measuring the machine's limits
  foci bench all --count 100 --limit-time 0`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := errors.Join(validAll(&o), limits.validate()); err != nil {
				return err
			}
			o.Dir, o.Files, o.LimitTime = limits.dir, limits.files, limits.time
			return remote.Session(c.Context(), a, func(s *client.Session) error { return benchAll(c.Context(), a, s, o, remote.Ack.String()) })
		},
	}
	f := c.Flags()
	f.IntVar(&o.Runs, "runs", 1, "number of runs; the reported figures are medians")
	command.DurationVar(f, &o.Time, "time", 8*time.Second, "maximum time for each load")
	f.Int64Var(&o.Count, "count", 0, "maximum number of operations for each load; 0 uses the load's default")
	limits.add(c)
	remote.Add(a, c)
	remote.AddLevels(c, true)
	return c
}

// validAll rejects invalid flags of bench all.
func validAll(o *bench.AllOptions) error {
	const maxRuns, minTime, maxTime = 100, 10 * time.Millisecond, 10 * time.Minute
	switch {
	case o.Runs < 1 || o.Runs > maxRuns:
		return command.Usagef("--runs %d: want 1 to %d", o.Runs, maxRuns)
	case o.Time < minTime || o.Time > maxTime:
		return command.Usagef("--time %v: want %v to %v", o.Time, minTime, maxTime)
	case o.Count < 0:
		return command.Usagef("--count %d: want 0 or more", o.Count)
	}
	return nil
}

func benchAll(ctx context.Context, a *command.App, s *client.Session, o bench.AllOptions, ack string) error {
	progress, finish := showStep(a)
	o.Progress = progress
	r, err := bench.All(ctx, s, &o)
	finish()
	if err != nil {
		return err
	}
	r.Ack = ack
	if err := a.Print(r, func() error { return printAll(a, r) }); err != nil {
		return err
	}
	failed := int64(0)
	for i := range r.Rows {
		failed += r.Rows[i].Errors
	}
	if failed > 0 {
		return foci.Errorf(foci.Internal, "%d operations failed", failed)
	}
	return nil
}

func printAll(a *command.App, r *bench.AllReport) error {
	var rows [][]string
	for i := range r.Rows {
		w := &r.Rows[i]
		if w.FirstErr != "" {
			a.Message("first error of %s with size %v: %s", w.Op, settings.Size(w.Size), w.FirstErr)
		}
		rows = append(rows, []string{
			w.Op, settings.Size(w.Size).String(), strconv.Itoa(w.Concurrency), formatFigure(w.PerSecond, 0), formatFigure(w.Bytes/1e6, 1),
			formatFigure(w.P50/1e3, 2), formatFigure(w.P99/1e3, 2), formatFigure(w.Spread, 1), formatFigure(w.Client, 1), formatFigure(w.Nodes, 1),
			formatFigure(w.Resident/(1<<20), 0), formatFigure(w.Ratio, 2), w.LimitOf,
		})
	}
	return a.Table("OP SIZE CALLERS OPS/S MB/S P50ms P99ms P99/P50 CPU-CLIENTµs CPU-NODESµs NODE-MiB RATIO LIMIT", rows)
}

// showStep displays a command's current step on a terminal. Without a terminal, step is nil.
func showStep(a *command.App) (step func(string), finish func()) {
	if !a.OnTerminal() {
		return nil, func() {}
	}
	var now atomic.Value
	now.Store("")
	all := mpb.New(mpb.WithOutput(a.Stderr))
	line := all.New(0, mpb.NopStyle(), mpb.PrependDecorators(decor.Any(func(decor.Statistics) string { return now.Load().(string) })))
	return func(s string) { now.Store(s) }, func() {
		line.Abort(true)
		all.Wait()
	}
}
