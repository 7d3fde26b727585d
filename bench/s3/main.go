package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/test/process"
)

// options are the flags of the command.
type options struct {
	dir  string
	time time.Duration
	runs int
	foci string

	baseline      string
	rows, systems selection

	codedMiB    int64
	siteMiB     int64
	serverDisks int
	cluster     bool
	https       bool // https is set by the comparisons that use it.
	manyBuckets int64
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
	flag.DurationVar(&o.fill, "fill", 10*time.Minute, "with -versions or -buckets: time limit for Foci to write the older versions or the buckets")
	flag.DurationVar(&o.fillOthers, "fill-others", time.Minute, "with -versions or -buckets: the same limit for the other systems")
	calls := flag.Bool("calls", false, "measure many kinds of calls on one server of Foci and of MinIO with four fast disks; needs root")
	mixed := flag.Bool("mixed", false, "measure a mix of gets, heads, puts and deletes over HTTPS, on the servers of -calls")
	buckets := flag.Bool("buckets", false, "measure the cost of a bucket among few and among many buckets, on the servers of -calls")
	flag.BoolVar(&o.cluster, "cluster", false, "with -calls, -mixed or -buckets: measure three nodes instead of one server; does not need root")
	flag.Int64Var(&o.manyBuckets, "many", 10_000, "with -buckets: the larger number of buckets")
	erasure := flag.Bool("erasure", false, "measure six nodes with the erasure code 4+2, in Foci and MinIO")
	flag.Int64Var(&o.codedMiB, "coded", 64, "with -erasure: size of the larger objects in MiB")
	compression := flag.Bool("compression", false, "measure compressible and random data with compression, in Foci, MinIO and Garage")
	disks := flag.Bool("disks", false, "measure Foci, MinIO and Garage on modelled hard disks; needs root")
	server := flag.Bool("server", false, "measure one server of Foci and of MinIO with several modelled hard disks; needs root")
	flag.IntVar(&o.serverDisks, "server-disks", 4, "with -server: number of disks")
	slowDisk := flag.Bool("slow-disk", false, "measure Foci's gets with one slow disk and with saturated disks; needs root")
	sites := flag.Bool("sites", false, "measure Foci and Garage on three sites with round trips of 50 ms; needs root")
	flag.Int64Var(&o.siteMiB, "site-mib", 128, "with -sites: size of the large objects in MiB")
	flag.StringVar(&o.baseline, "baseline", "", "an earlier foci binary to measure too; not with -versions, -compression or -disks")
	flag.StringVar((*string)(&o.rows), "rows", "", "the rows to measure (default: all), out of put-1k, get-1k, put-64k, get-64k, put-4m and get-4m;\n"+
		"with -erasure: put-4m, get-4m, put-64m, get-64m, space, range and degraded;\n"+
		"with -server: put-100k, get-100k, put-2m, get-2m, put-16m, get-16m, put-256m, get-256m and beside;\n"+
		"with -mixed: mixed-256k, mixed-3m, mixed-10m and mixed-24m;\n"+
		"with -calls: "+strings.Join(callNames(), ", "))
	flag.StringVar((*string)(&o.systems), "systems", "", "the systems to measure (default: all), out of foci, foci-tls, minio, minio-single, garage and seaweedfs;\n"+
		"with -erasure: foci-4+2, foci-replicas and minio-4+2;\n"+
		"with -compression: foci, foci-off, garage, foci-4+2, foci-4+2-off and minio-4+2;\n"+
		"with -sites: foci and garage;\nwith -server, -calls, -mixed or -buckets: foci and minio;\n"+
		"with -disks: foci, foci-4+2, minio, minio-4+2 and garage (default: "+defaultDiskSystems+")")
	o.diskOptions.addFlags()
	flag.Parse()
	o.diskOptions.systems = cmp.Or(string(o.systems), defaultDiskSystems)
	run, chosen := compare, 0
	for isSet, comparison := range map[*bool]func(context.Context, io.Writer, options) error{
		versions: compareVersions, erasure: compareErasure, compression: compareCompression, disks: compareOnDisks, slowDisk: measureSlowDisk, sites: compareSites,
		server: compareServers, calls: compareCalls, mixed: compareMixed, buckets: compareBuckets,
	} {
		if *isSet {
			run, chosen = comparison, chosen+1
		}
	}
	switch {
	case flag.NArg() > 0: // Package flag stops at the first argument, and ignores the flags after it.
		fmt.Fprintf(os.Stderr, "unexpected argument %q: separate the values of a flag with commas; see -help\n", flag.Arg(0))
		os.Exit(2)
	case chosen > 1:
		fmt.Fprintln(os.Stderr, "give only one of -calls, -mixed, -buckets, -versions, -erasure, -compression, -disks, -server, -slow-disk and -sites")
		os.Exit(2)
	case o.cluster && !*calls && !*mixed && !*buckets:
		fmt.Fprintln(os.Stderr, "-cluster needs -calls, -mixed or -buckets; see -help")
		os.Exit(2)
	case o.rows != "" && chosen > 0 && !*erasure && !*server && !*calls && !*mixed, o.systems != "" && (*versions || *slowDisk), o.baseline != "" && (*versions || *compression || *disks):
		fmt.Fprintln(os.Stderr, "this comparison does not support -rows, -systems or -baseline; see -help")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Stdout, o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// compare measures the puts and gets of the systems with three nodes, and prints the table.
func compare(ctx context.Context, out io.Writer, o options) error {
	var loads []string
	for _, size := range sizes {
		loads = append(loads, loadName("put", size.bytes), loadName("get", size.bytes))
	}
	if err := errors.Join(o.validate(), o.rows.validate("-rows", loads)); err != nil {
		return err
	}
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems, err := o.chooseSystems(append([]system{{"Foci", "", startFoci(false)}, {"Foci-TLS", "", startFoci(true)}}, others...), foci)
	if err != nil {
		return err
	}
	return measureInTurn(out, systems, o.runs, func(_ int, y system) ([]row, error) { return y.run(ctx, dir, o) })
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
