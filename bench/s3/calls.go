package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// call is a row of -calls.
type call struct {
	name, title string // name selects the row in the flag -rows.
	callers     int
	// limit is the maximum number of calls for a row whose calls each consume a part of a fixture. It is 0 for other
	// rows.
	limit int64
	needs *fixture
	do    func(c *callClient, ctx context.Context, i int64) error
}

// fixture creates the buckets and objects that some rows need. It runs once, before the first of those rows.
type fixture struct {
	create func(c *callClient, ctx context.Context) error
}

func callNames() (names []string) {
	for _, c := range allCalls {
		names = append(names, c.name)
	}
	return names
}

// compareCalls measures each kind of call, and prints a Markdown table.
func compareCalls(ctx context.Context, out io.Writer, o options) error {
	if err := errors.Join(o.validate(), o.rows.validate("-rows", callNames())); err != nil {
		return err
	}
	systems, runs, err := o.runOnStores(ctx, func(ctx context.Context, _ int, s *server) ([]row, error) {
		return newCallClient(s).measure(ctx, o)
	})
	if err != nil {
		return err
	}
	_, err = io.WriteString(out, callTable(systems, runs))
	return err
}

// runOnStores calls measure with a new instance of Foci or MinIO for each run. An instance is one server, or has
// three nodes with -cluster.
func (o options) runOnStores(
	ctx context.Context, measure func(ctx context.Context, column int, s *server) ([]row, error),
) (systems []system, runs [][][]row, err error) {
	systems = []system{{"Foci", "", startFoci(false)}, minioCluster}
	if !o.cluster {
		if systems, err = fastServers(); err != nil {
			return nil, nil, err
		}
	} else if o.https {
		systems[0].start = startFociNodes
	}
	if o.https {
		for i := range systems {
			systems[i].start = withHTTPS(systems[i].start)
		}
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // The disks must be released.
	defer stop()
	dir, foci, err := o.prepare()
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(dir)
	if systems, err = o.chooseSystems(systems, foci); err != nil {
		return nil, nil, err
	}
	runs, err = runInTurn(systems, o.runs, func(column int, y system) ([]row, error) {
		s, err := y.open(ctx, dir)
		if err != nil {
			return nil, err
		}
		defer s.stop()
		rows, err := measure(ctx, column, s)
		if err != nil {
			return nil, s.explain(err)
		}
		return rows, nil
	})
	return systems, runs, err
}

// measure returns the chosen rows. Each row has the rate, and the servers' CPU time per call in milliseconds.
func (c *callClient) measure(ctx context.Context, o options) (rows []row, _ error) {
	created := map[*fixture]bool{nil: true}
	for _, k := range allCalls {
		if !o.rows.includes(k.name) {
			continue
		}
		if !created[k.needs] {
			created[k.needs] = true
			if err := k.needs.create(c, ctx); err != nil {
				return nil, fmt.Errorf("prepare %s: %w", k.name, err)
			}
		}
		r, err := c.costOf(func() (int64, float64, error) {
			return loadFrom(k.callers, o.time, cmp.Or(k.limit, math.MaxInt64), func(i int64) error { return k.do(c, ctx, i) })
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", k.name, err)
		}
		title := k.title
		if k.callers == 1 {
			title += ", one client"
		}
		rows = append(rows, row{name: title, format: "%.1f/s, CPU %.2f ms", values: []float64{r.rate, r.cpuMillis()}})
	}
	return rows, nil
}

// cpuMillis returns the CPU time per operation in milliseconds.
func (r result) cpuMillis() float64 {
	return float64(r.cpu) / float64(time.Millisecond) / float64(r.calls)
}

// callTable returns the medians as a Markdown table. Each system but the first also has the ratio of the first
// system's rate to its own rate. The rows are sorted by the last ratio, so that the worst row comes first.
func callTable(systems []system, runs [][][]row) string {
	type line struct {
		text  string
		ratio float64
	}
	var lines []line
	for i, r := range runs[0][0] {
		l, first := line{text: "| " + r.name}, medians(runs[0], i)
		for column := range systems {
			own := medians(runs[column], i)
			l.text += fmt.Sprintf(" | %s (%s ms)", figure(own[0]), figure(own[1]))
			if column > 0 {
				l.ratio = first[0] / own[0]
				l.text += fmt.Sprintf(" | %.2f", l.ratio)
			}
		}
		lines = append(lines, l)
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.ratio, b.ratio) })

	var table strings.Builder
	table.WriteString("| Per second | " + systems[0].name)
	for _, y := range systems[1:] {
		table.WriteString(" | " + y.name + " | Ratio")
	}
	table.WriteString(" |\n|---|" + strings.Repeat("--:|", 2*len(systems)-1) + "\n")
	for _, l := range lines {
		table.WriteString(l.text + " |\n")
	}
	return table.String()
}

// figure formats a number with at most two decimals, and without digits that are far below the variation of the runs.
func figure(x float64) string {
	switch {
	case x < 1:
		return fmt.Sprintf("%.2f", x)
	case x < 100:
		return fmt.Sprintf("%.1f", x)
	}
	return fmt.Sprintf("%.0f", x)
}
