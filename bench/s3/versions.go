package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/minio/minio-go/v7"
)

// versionOptions are the flags that only apply with -versions.
type versionOptions struct {
	largeMiB   int64
	older      int64
	folders    int64
	fill       time.Duration
	fillOthers time.Duration
}

// maxCopyMiB is the size of the largest object that CopyObject accepts.
const maxCopyMiB = 5 << 10

func (o options) validateVersions() error {
	switch {
	case o.runs < 1 || o.time < 50*time.Millisecond:
		return fmt.Errorf("-runs is %d and -time is %v: -runs must be at least 1, and -time at least 50ms", o.runs, o.time)
	case o.largeMiB < 1 || o.largeMiB > maxCopyMiB:
		return fmt.Errorf("-large is %d: it must be from 1 to %d MiB, the limit of CopyObject", o.largeMiB, maxCopyMiB)
	case o.older < 1 || o.folders < 1:
		return fmt.Errorf("-older is %d and -folders is %d: both must be at least 1", o.older, o.folders)
	case o.fill < time.Millisecond || o.fillOthers < time.Millisecond:
		return fmt.Errorf("-fill is %v and -fill-others is %v: both must be at least 1ms", o.fill, o.fillOthers)
	}
	return nil
}

// row is one line of the table for one system in one run.
type row struct {
	name, target string
	format       string // format prints the values.
	values       []float64
}

// compareVersions measures the cost of versions and copies in Foci and MinIO, and prints the table.
func compareVersions(ctx context.Context, out io.Writer, o options) error {
	if err := o.validateVersions(); err != nil {
		return err
	}
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems := append([]system{{"Foci", foci, startFoci(false)}}, installed([]system{minioCluster})...)
	return measureInTurn(out, systems, o.runs, func(i int, y system) ([]row, error) {
		o := o
		if i > 0 {
			o.fill = o.fillOthers
		}
		return y.runVersions(ctx, dir, o)
	})
}

// measureInTurn measures one system after the other, and prints the table of their rows.
func measureInTurn(out io.Writer, systems []system, times int, measure func(int, system) ([]row, error)) error {
	runs := make([][][]row, len(systems))
	for run := range times {
		for i, y := range systems {
			fmt.Fprintf(os.Stderr, "run %d of %d, %s\n", run+1, times, y.name)
			rows, err := measure(i, y)
			if err != nil {
				return err
			}
			for i, r := range rows {
				fmt.Fprintf(os.Stderr, "  %s: %s\n", r.name, cell([][]row{rows}, i))
			}
			runs[i] = append(runs[i], rows)
		}
	}
	return rowTable(out, systems, runs)
}

// runVersions starts a system and runs each workload in a new versioned bucket. The large object
// comes first, so that compaction after other workloads does not distort its disk growth.
func (y system) runVersions(ctx context.Context, dir string, o options) (all []row, err error) {
	s, err := y.open(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	for _, w := range []struct {
		bucket string
		run    func(ctx context.Context, versioned string, o options) ([]row, error)
	}{{"large", s.largeObject}, {"small", s.smallObjects}, {"folders", s.folderListing}, {"history", s.longHistory}} {
		if err := errors.Join(s.MakeBucket(ctx, w.bucket, minio.MakeBucketOptions{}), s.EnableVersioning(ctx, w.bucket)); err != nil {
			return nil, s.explain(fmt.Errorf("create the versioned bucket %s: %w", w.bucket, err))
		}
		rows, err := w.run(ctx, w.bucket, o)
		if err != nil {
			return nil, s.explain(fmt.Errorf("workload %s: %w", w.bucket, err))
		}
		all = append(all, rows...)
	}
	return all, nil
}

// rowTable prints one column for each system.
func rowTable(out io.Writer, systems []system, runs [][][]row) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	heading := []string{"work", "target"}
	for _, y := range systems {
		heading = append(heading, y.name)
	}
	fmt.Fprintln(w, strings.Join(heading, "\t"))
	for i, r := range runs[0][0] {
		line := []string{r.name, r.target}
		for _, ofSystem := range runs {
			line = append(line, cell(ofSystem, i))
		}
		fmt.Fprintln(w, strings.Join(line, "\t"))
	}
	return w.Flush()
}

// cell formats row i of one system. Each value is the median over the runs.
func cell(runs [][]row, i int) string {
	var values [][]float64
	for _, rows := range runs {
		values = append(values, rows[i].values)
	}
	var medians []any
	for column := range values[0] {
		medians = append(medians, median(values, column))
	}
	return fmt.Sprintf(runs[0][i].format, medians...)
}
