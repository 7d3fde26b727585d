package cli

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
	"github.com/foci-store/foci/internal/cli/settings"
)

// benchFlags are the flags of bench.
type benchFlags struct {
	remote      remoteFlags
	size        settings.Size
	count       int64
	concurrency int
	limits      limitFlags
}

// limitFlags say how the limits of the machine are measured.
type limitFlags struct {
	dir   string
	files int
	time  time.Duration
}

func (l *limitFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&l.dir, "dir", ".", "directory on the disk whose limit is measured; best the cluster's")
	f.IntVar(&l.files, "files", 0, "how many files are written at once for that limit; 0 = one for each replica if all nodes are here, else 1")
	f.DurationVar(&l.time, "limit-time", l.time, "how long each limit is measured, before and after each load; 0 = not at all")
}

func (l *limitFlags) validate() error {
	const mostFiles, mostTime = 64, time.Minute
	switch {
	case l.files < 0 || l.files > mostFiles:
		return usagef("--files %d: want 0 to %d", l.files, mostFiles)
	case l.time < 0 || l.time > mostTime:
		return usagef("--limit-time %v: want 0s to %v", l.time, mostTime)
	}
	return nil
}

func benchCommand(a *app) *cobra.Command {
	b := benchFlags{size: 1 << 10, remote: remoteFlags{each: true}, limits: limitFlags{time: time.Second}}
	c := &cobra.Command{
		Use:   "bench put|get|mixed|append",
		Short: "Measure the cluster, and the machine's own limits beside it",
		Long: `Measure operations on the cluster: how many a second, how long each took, and the processor time of
this command and of all nodes for each. The objects stay in bucket foci-bench. What is measured
by gets was read once before, and comes from memory.

Before and after the load it measures what the machine can do at best with the same bytes and callers,
and prints the mean of both, and the ratio of the load to it:

  limit:disk  appending to bare files in --dir, synced in groups; the rate is that of one file. Replicas on one
              machine write a log each, so as many files are written at once as --files says: unless given,
              one for each replica when all nodes are on this machine, else one. Give 1 where each node
              has a disk of its own
  limit:net   echoing over one bare TCP connection
  limit:tcp   sending one way over it; for 64KiB and more

  foci bench put --size 1KiB --count 20000 --concurrency 64
  foci bench mixed --size 4MiB --count 500 --concurrency 8 --json
  foci bench all`,
		Args:      usageArgs(cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)),
		ValidArgs: bench.Modes,
		RunE: func(c *cobra.Command, args []string) error {
			if err := errors.Join(validLoad(b.size, b.count, b.concurrency), b.limits.validate()); err != nil {
				return err
			}
			return b.remote.session(c.Context(), a, func(s *client.Session) error { return a.bench(c.Context(), s, &b, args[0]) })
		},
	}
	f := c.Flags()
	f.Var(&b.size, "size", "bytes of each object, or of each append")
	f.Int64Var(&b.count, "count", 10000, "how many operations")
	f.IntVar(&b.concurrency, "concurrency", 64, "how many at a time")
	b.limits.add(c)
	b.remote.add(a, c)
	b.remote.addLevels(c, true)
	c.AddCommand(benchAllCommand(a), benchS3Command(a), benchMeshCommand(a), benchListCommand(a))
	return c
}

// validLoad rejects invalid flags of bench.
func validLoad(size settings.Size, count int64, concurrency int) error {
	const mostSize, mostConcurrency = 1 << 30, 1 << 14
	switch {
	case size < 0 || size > mostSize:
		return usagef("--size %v: want 0B to %v", size, settings.Size(mostSize))
	case count < 1:
		return usagef("--count %d: want at least 1", count)
	case concurrency < 1 || concurrency > mostConcurrency:
		return usagef("--concurrency %d: want 1 to %d", concurrency, mostConcurrency)
	case int64(size)*int64(concurrency) > 4<<30:
		return usagef("--size %v with --concurrency %d holds over 4GiB in memory; lower one of them", size, concurrency)
	}
	return nil
}

func (a *app) bench(ctx context.Context, s *client.Session, b *benchFlags, mode string) error {
	r, err := bench.Objects(ctx, s, bench.Options{
		Mode: mode, Size: int64(b.size), Count: b.count, Concurrency: b.concurrency,
		Dir: b.limits.dir, Files: b.limits.files, LimitTime: b.limits.time,
	})
	if err != nil {
		return err
	}
	r.Ack = b.remote.ack.String()
	if err := a.print(r, func() error { return a.printBench(r) }); err != nil {
		return err
	}
	if n := r.Failed(); n > 0 {
		return foci.Errorf(foci.Internal, "%d operations failed", n)
	}
	return nil
}

func (a *app) printBench(r *bench.Report) error {
	number := func(v float64) string { return strconv.FormatFloat(v, 'f', 0, 64) }
	row := func(name string, perSecond, bytes float64, rest ...string) []string {
		return append([]string{name, number(perSecond), fmt.Sprintf("%.1f", bytes/1e6)}, rest...)
	}
	var rows [][]string
	for _, o := range r.Results {
		rows = append(rows, row(o.Op, o.PerSecond, o.Bytes, number(o.P50), number(o.P99), number(o.P999), number(o.Max),
			strconv.FormatInt(o.Errors, 10), known(o.OfDisk, 3), known(o.OfNet, 3), known(o.OfTCP, 3),
			known(r.Client, 1), known(r.Nodes, 1), known(float64(r.Resident)/(1<<20), 0)))
		if o.FirstErr != "" {
			a.message("first error of %s: %s", o.Op, o.FirstErr)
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
	return a.table("OP OPS/S MB/S P50µs P99µs P99.9µs MAXµs ERRORS OF-DISK OF-NET OF-TCP CPU-CLIENTµs CPU-NODESµs NODE-MiB", rows)
}

// known formats a figure; 0 is one that was not measured.
func known(v float64, digits int) string {
	if v == 0 {
		return "-"
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}

func benchMeshCommand(a *app) *cobra.Command {
	var each time.Duration
	c := &cobra.Command{
		Use:   "mesh",
		Short: "Measure the mesh itself, on this machine alone",
		Long: `Measure links between two ends in this process, over TCP sockets on loopback: small requests, long
bodies, pings beside long bodies, and the loss of a connection under load. What the machine can do
without the mesh is measured in the same run and printed as the limit. No cluster is needed.

  foci bench mesh --time 5s --json`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			if each < 100*time.Millisecond || each > time.Minute {
				return usagef("--time %v: want 100ms to 1m", each)
			}
			rows, err := bench.Mesh(c.Context(), each)
			if err != nil {
				return err
			}
			return a.print(rows, func() error { return a.printMeshBench(rows) })
		},
	}
	c.Flags().DurationVar(&each, "time", 2*time.Second, "how long each row is measured")
	return c
}

func benchListCommand(a *app) *cobra.Command {
	remote := remoteFlags{each: true}
	var count int64
	var concurrency int
	c := &cobra.Command{
		Use:   "list",
		Short: "Measure listings: keys a second, pages, common prefixes",
		Long: `Put empty objects into 1,000 folders of bucket foci-bench, where they stay, and list them: all keys
with sizes and hashes, pages of 1,000 keys, and the 1,000 folders.

  foci bench list --count 100000 --json`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := validLoad(0, count, concurrency); err != nil {
				return err
			}
			return remote.session(c.Context(), a, func(s *client.Session) error {
				r, err := bench.Listing(c.Context(), s, count, concurrency)
				if err != nil {
					return err
				}
				return a.print(r, func() error {
					return a.table("KEYS KEYS/S PAGE-P50ms PAGE-P99ms FOLDERSms", [][]string{{
						strconv.FormatInt(r.Keys, 10), strconv.FormatFloat(r.Walk, 'f', 0, 64),
						fmt.Sprintf("%.1f", r.PageP50), fmt.Sprintf("%.1f", r.PageP99), fmt.Sprintf("%.1f", r.Folders),
					}})
				})
			})
		},
	}
	c.Flags().Int64Var(&count, "count", 100_000, "how many objects")
	c.Flags().IntVar(&concurrency, "concurrency", 64, "how many puts at a time")
	remote.add(a, c)
	remote.addLevels(c, true)
	return c
}

func (a *app) printMeshBench(rows []bench.Row) error {
	var lines [][]string
	for _, r := range rows {
		lines = append(lines, []string{
			r.What, fmt.Sprintf("%.4g", r.Value), r.Unit, fmt.Sprintf("%.4g", r.Limit), r.Of, r.Wanted, map[bool]string{true: "yes", false: "no"}[r.Reached],
		})
	}
	return a.table("WHAT VALUE UNIT LIMIT OF WANTED REACHED", lines)
}
