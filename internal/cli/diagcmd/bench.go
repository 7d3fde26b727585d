package diagcmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
)

// benchFlags are the flags of bench.
type benchFlags struct {
	remote      command.Remote
	size        settings.Size
	count       int64
	concurrency int
	limits      limitFlags
}

// limitFlags control how the machine's disk and network limits are measured.
type limitFlags struct {
	dir   string
	files int
	time  time.Duration
}

func (l *limitFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&l.dir, "dir", ".", "directory in which to measure the disk limit, ideally on the cluster's disk")
	f.IntVar(&l.files, "files", 0, "number of files written concurrently for the disk limit; 0 means one per replica if all nodes are on this machine, otherwise 1")
	command.DurationVar(f, &l.time, "limit-time", l.time, "time spent measuring each limit, before and after each load; 0 skips the limits")
}

func (l *limitFlags) validate() error {
	const maxFiles, maxTime = 64, time.Minute
	switch {
	case l.files < 0 || l.files > maxFiles:
		return command.Usagef("--files %d: want 0 to %d", l.files, maxFiles)
	case l.time < 0 || l.time > maxTime:
		return command.Usagef("--limit-time %v: want 0s to %v", l.time, maxTime)
	}
	return nil
}

func benchCommand(a *command.App) *cobra.Command {
	b := benchFlags{size: 1 << 10, remote: command.Remote{TimeoutPerOperation: true}, limits: limitFlags{time: time.Second}}
	c := &cobra.Command{
		Use:   "bench put|get|mixed|append",
		Short: "Benchmark the cluster and compare it with the machine's limits",
		Long: `Measure the throughput, latency and CPU time of operations on the cluster. The objects are left in the
bucket foci-bench. Gets are served from memory.

The command also measures the machine's own limits, and prints the load as a fraction of each limit:

  limit:disk  appends to plain files in --dir, with batched syncs; the rate is per file
  limit:net   echo over one plain TCP connection
  limit:tcp   one-way transfer over that connection, for sizes of 64KiB and more

If all nodes run on this machine, limit:disk writes one file for each replica. Pass --files 1 if each
node has its own disk.

  # Measure small puts
  foci bench put --size 1KiB --count 20000 --concurrency 64
  # Measure a mix of large puts and gets, and print JSON
  foci bench mixed --size 4MiB --count 500 --concurrency 8 --json
  # Run the standard set of loads
  foci bench all`,
		Args:      command.UsageArgs(cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)),
		ValidArgs: bench.Modes,
		RunE: func(c *cobra.Command, args []string) error {
			if err := errors.Join(validLoad(b.size, b.count, b.concurrency), b.limits.validate()); err != nil {
				return err
			}
			return b.remote.Session(c.Context(), a, func(s *client.Session) error { return runBench(c.Context(), a, s, &b, args[0]) })
		},
	}
	f := c.Flags()
	f.Var(&b.size, "size", "size of each object or append")
	f.Int64Var(&b.count, "count", 10000, "number of operations")
	f.IntVar(&b.concurrency, "concurrency", 64, "number of concurrent operations")
	b.limits.add(c)
	b.remote.Add(a, c)
	b.remote.AddLevels(c, true)
	c.AddCommand(benchAllCommand(a), benchS3Command(a), benchMeshCommand(a), benchListCommand(a))
	return c
}

// validLoad rejects invalid flags of bench.
func validLoad(size settings.Size, count int64, concurrency int) error {
	const maxSize, maxConcurrency = 1 << 30, 1 << 14
	switch {
	case size < 0 || size > maxSize:
		return command.Usagef("--size %v: want 0B to %v", size, settings.Size(maxSize))
	case count < 1:
		return command.Usagef("--count %d: want at least 1", count)
	case concurrency < 1 || concurrency > maxConcurrency:
		return command.Usagef("--concurrency %d: want 1 to %d", concurrency, maxConcurrency)
	case int64(size)*int64(concurrency) > 4<<30:
		return command.Usagef("--size %v with --concurrency %d needs more than 4GiB of memory; lower --size or --concurrency", size, concurrency)
	}
	return nil
}

func runBench(ctx context.Context, a *command.App, s *client.Session, b *benchFlags, mode string) error {
	r, err := bench.Objects(ctx, s, bench.Options{
		Mode: mode, Size: int64(b.size), Count: b.count, Concurrency: b.concurrency,
		Dir: b.limits.dir, Files: b.limits.files, LimitTime: b.limits.time,
	})
	if err != nil {
		return err
	}
	r.Ack = b.remote.Ack.String()
	if err := a.Print(r, func() error { return printBench(a, r) }); err != nil {
		return err
	}
	if n := r.Failed(); n > 0 {
		return foci.Errorf(foci.Internal, "%d operations failed", n)
	}
	return nil
}

func printBench(a *command.App, r *bench.Report) error {
	number := func(v float64) string { return strconv.FormatFloat(v, 'f', 0, 64) }
	row := func(name string, perSecond, bytes float64, rest ...string) []string {
		return append([]string{name, number(perSecond), fmt.Sprintf("%.1f", bytes/1e6)}, rest...)
	}
	var rows [][]string
	for _, o := range r.Results {
		rows = append(rows, row(o.Op, o.PerSecond, o.Bytes, number(o.P50), number(o.P99), number(o.P999), number(o.Max),
			strconv.FormatInt(o.Errors, 10), formatFigure(o.OfDisk, 3), formatFigure(o.OfNet, 3), formatFigure(o.OfTCP, 3),
			formatFigure(r.Client, 1), formatFigure(r.Nodes, 1), formatFigure(float64(r.Resident)/(1<<20), 0)))
		if o.FirstErr != "" {
			a.Message("first error of %s: %s", o.Op, o.FirstErr)
		}
	}
	limits := []struct {
		name string
		of   *bench.Limit
	}{{fmt.Sprintf("limit:disk(%d)", r.Files), &r.Disk}, {"limit:net", &r.Net}, {"limit:tcp", &r.TCP}}
	for _, l := range limits {
		if l.of.PerSecond > 0 {
			rows = append(rows, row(l.name, l.of.PerSecond, l.of.Bytes))
		}
	}
	return a.Table("OP OPS/S MB/S P50µs P99µs P99.9µs MAXµs ERRORS OF-DISK OF-NET OF-TCP CPU-CLIENTµs CPU-NODESµs NODE-MiB", rows)
}

// formatFigure formats a measurement. Zero means "not measured" and is shown as a dash.
func formatFigure(v float64, digits int) string {
	if v == 0 {
		return "-"
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}

func benchMeshCommand(a *command.App) *cobra.Command {
	var each time.Duration
	c := &cobra.Command{
		Use:   "mesh",
		Short: "Benchmark the mesh transport on this machine, without a cluster",
		Long: `Benchmark a link between two endpoints in this process, over loopback TCP. The benchmark covers
small requests, large bodies, ping latency during large transfers, and the loss of a connection
under load. The machine's performance without the mesh is measured in the same run and printed as
the baseline. No cluster is needed.

  # Measure each row for five seconds, and print JSON
  foci bench mesh --time 5s --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			if each < 100*time.Millisecond || each > time.Minute {
				return command.Usagef("--time %v: want 100ms to 1m", each)
			}
			rows, err := bench.Mesh(c.Context(), each)
			if err != nil {
				return err
			}
			return a.Print(rows, func() error { return printMeshBench(a, rows) })
		},
	}
	command.DurationVar(c.Flags(), &each, "time", 2*time.Second, "time spent measuring each row")
	return c
}

func benchListCommand(a *command.App) *cobra.Command {
	remote := command.Remote{TimeoutPerOperation: true}
	var count int64
	var concurrency int
	c := &cobra.Command{
		Use:   "list",
		Short: "Benchmark listing of keys, pages and common prefixes",
		Long: `Put empty objects into 1,000 folders of the bucket foci-bench, then measure three listings: all keys
with their sizes and hashes, pages of 1,000 keys, and the 1,000 folders. The objects are left in the
bucket.

  # Measure listings of 100,000 objects, and print JSON
  foci bench list --count 100000 --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := validLoad(0, count, concurrency); err != nil {
				return err
			}
			return remote.Session(c.Context(), a, func(s *client.Session) error {
				r, err := bench.Listing(c.Context(), s, count, concurrency)
				if err != nil {
					return err
				}
				return a.Print(r, func() error {
					return a.Table("KEYS KEYS/S PAGE-P50ms PAGE-P99ms FOLDERSms", [][]string{{
						strconv.FormatInt(r.Keys, 10), strconv.FormatFloat(r.Walk, 'f', 0, 64),
						fmt.Sprintf("%.1f", r.PageP50), fmt.Sprintf("%.1f", r.PageP99), fmt.Sprintf("%.1f", r.Folders),
					}})
				})
			})
		},
	}
	c.Flags().Int64Var(&count, "count", 100_000, "number of objects")
	c.Flags().IntVar(&concurrency, "concurrency", 64, "number of concurrent puts")
	remote.Add(a, c)
	remote.AddLevels(c, true)
	return c
}

func printMeshBench(a *command.App, rows []bench.Row) error {
	var lines [][]string
	for _, r := range rows {
		lines = append(lines, []string{
			r.What, fmt.Sprintf("%.4g", r.Value), r.Unit, fmt.Sprintf("%.4g", r.Limit), r.Of, r.Wanted, map[bool]string{true: "yes", false: "no"}[r.Reached],
		})
	}
	return a.Table("MEASUREMENT VALUE UNIT BASELINE BASELINE-IS TARGET MET", lines)
}
