package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/foci-store/foci/test/process"
)

// options are the flags of the command.
type options struct {
	dir  string
	time time.Duration
	runs int
	foci string

	baseline string

	codedMiB int64
	versionOptions
	diskOptions diskOptions
}

func main() {
	serveDiskIfRequested()
	var o options
	flag.DurationVar(&o.time, "time", 5*time.Second, "measuring time for each load and system")
	flag.IntVar(&o.runs, "runs", 3, "number of runs; the reported figures are medians")
	flag.StringVar(&o.dir, "dir", "", "where the systems keep their data; it must be on a disk, not in memory (default: a temporary directory)")
	flag.StringVar(&o.foci, "foci", "", "the foci binary to measure (default: build it from this checkout)")
	versions := flag.Bool("versions", false, "measure the cost of versions and copies, in Foci and MinIO")
	flag.Int64Var(&o.largeMiB, "large", 1024, "with -versions: size of the large object in MiB")
	flag.Int64Var(&o.older, "older", 100_000, "with -versions: number of older versions of one key")
	flag.Int64Var(&o.folders, "folders", 300, "with -versions: number of folders to list")
	flag.DurationVar(&o.fill, "fill", 10*time.Minute, "with -versions: time limit for Foci to write the older versions")
	flag.DurationVar(&o.fillOthers, "fill-others", time.Minute, "with -versions: time limit for MinIO to write the older versions")
	erasure := flag.Bool("erasure", false, "measure six nodes with the erasure code 4+2, in Foci and MinIO")
	flag.Int64Var(&o.codedMiB, "coded", 64, "with -erasure: size of the larger objects in MiB")
	disks := flag.Bool("disks", false, "measure Foci, MinIO and Garage on modelled hard disks; needs root")
	slowDisk := flag.Bool("slow-disk", false, "measure Foci's gets with one slow disk and with saturated disks; needs root")
	flag.StringVar(&o.baseline, "baseline", "", "with -slow-disk: another foci binary to measure first")
	o.diskOptions.addFlags()
	flag.Parse()
	run := compare
	switch {
	case *versions && *erasure, *disks && (*versions || *erasure), *slowDisk && (*versions || *erasure || *disks):
		fmt.Fprintln(os.Stderr, "give only one of -versions, -erasure, -disks and -slow-disk")
		os.Exit(2)
	case *versions:
		run = compareVersions
	case *erasure:
		run = compareErasure
	case *disks:
		run = compareOnDisks
	case *slowDisk:
		run = measureSlowDisk
	}
	if err := run(context.Background(), os.Stdout, o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// compare measures the systems and prints the table. It alternates between the systems, so that
// other activity on the machine affects them equally.
func compare(ctx context.Context, out io.Writer, o options) error {
	if err := o.validate(); err != nil {
		return err
	}
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems := append([]system{{"Foci", foci, startFoci(false)}, {"Foci-TLS", foci, startFoci(true)}}, installed(others)...)
	runs := make([][][]float64, len(systems))
	for run := range o.runs {
		for i, y := range systems {
			rates, err := y.run(ctx, dir, o.time)
			if err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "run %d of %d, %s: %.0f\n", run+1, o.runs, y.name, rates)
			runs[i] = append(runs[i], rates)
		}
	}
	return table(out, systems, runs)
}

func (o options) validate() error {
	if o.runs < 1 || o.time < time.Millisecond {
		return fmt.Errorf("-runs is %d and -time is %v: -runs must be at least 1, and -time at least 1ms", o.runs, o.time)
	}
	return nil
}

// prepare returns a new data directory, which the caller must remove, and the foci binary.
func (o options) prepare() (dir, foci string, err error) {
	if dir, err = os.MkdirTemp(o.dir, "foci-s3-"); err != nil {
		return "", "", err
	}
	if foci = o.foci; foci == "" {
		if foci, err = process.Build(dir); err != nil {
			_ = os.RemoveAll(dir)
		}
	}
	return dir, foci, err
}

// installed returns the systems whose binaries are in PATH.
func installed(systems []system) []system {
	return slices.DeleteFunc(slices.Clone(systems), func(y system) bool {
		_, err := exec.LookPath(y.binary)
		if err != nil {
			fmt.Fprintf(os.Stderr, "skipping %s: %v\n", y.name, err)
		}
		return err != nil
	})
}

// table prints each system's rates. The value in parentheses is the first system's rate divided by
// that system's rate.
func table(out io.Writer, systems []system, runs [][][]float64) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "each second")
	for _, y := range systems {
		fmt.Fprint(w, "\t", y.name)
	}
	for row := range 2 * len(sizes) {
		first := median(runs[0], row)
		fmt.Fprintf(w, "\n%s %d KiB\t%.0f", [2]string{"put", "get"}[row%2], sizes[row/2].bytes>>10, first)
		for _, other := range runs[1:] {
			rate := median(other, row)
			fmt.Fprintf(w, "\t%.0f (%.2f)", rate, first/rate)
		}
	}
	fmt.Fprintln(w)
	return w.Flush()
}

// median returns the median of one row over all runs.
func median(runs [][]float64, row int) float64 {
	var of []float64
	for _, rates := range runs {
		of = append(of, rates[row])
	}
	slices.Sort(of)
	return (of[(len(of)-1)/2] + of[len(of)/2]) / 2
}
