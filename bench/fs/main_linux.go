package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/foci-store/foci/test/process"
)

// The command runs itself in two further roles, which the environment variable roleVariable selects.
const (
	roleVariable = "FOCI_BENCH_FS_ROLE"
	roleMeasure  = "measure"  // runs inside the network namespace
	roleLoopback = "loopback" // serves the loopback file system
)

// options are the flags of the command.
type options struct {
	dir, foci     string
	baseline      string
	systems, rows string
	runs          int
	scale         float64
}

func main() {
	var o options
	flag.StringVar(&o.systems, "systems", "foci,foci-write-back,moosefs,moosefs-fsync,loopback", "systems to measure; foci-tls is also available")
	flag.StringVar(&o.rows, "rows", "create,parallel,fsync,stat,rename,clone,write,read,sqlite,shared", "rows to measure; list, snapshots, pause and memory are also available")
	flag.IntVar(&o.runs, "runs", 1, "number of runs; the reported figures are medians")
	flag.Float64Var(&o.scale, "scale", 1, "factor for the number of files, transactions and bytes")
	flag.StringVar(&o.dir, "dir", "", "where the systems keep their data; it must be on a disk, not in memory (default: a temporary directory)")
	flag.StringVar(&o.foci, "foci", "", "the foci binary to measure (default: build it from this checkout)")
	flag.StringVar(&o.baseline, "baseline", "", "another foci binary, which is measured as a further column")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch os.Getenv(roleVariable) {
	case roleLoopback:
		err = serveLoopback(flag.Arg(0), flag.Arg(1))
	case roleMeasure:
		err = compare(ctx, os.Stdout, o)
	default:
		err = isolate(ctx, o)
	}
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// self returns a command that runs this program in a role.
func self(ctx context.Context, role string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), roleVariable+"="+role)
	return cmd
}

// isolate builds foci and runs the comparison in a new network namespace, where the servers can
// use fixed addresses and no other host can reach them.
func isolate(ctx context.Context, o options) error {
	if _, _, err := o.selected(); err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("this benchmark mounts file systems and creates a network namespace: run it as root")
	}
	dir, err := os.MkdirTemp(o.dir, "foci-fs-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if o.foci == "" {
		if o.foci, err = process.Build(dir); err != nil {
			return err
		}
	}
	cmd := self(ctx, roleMeasure, slices.Concat(os.Args[1:], []string{"-dir", dir, "-foci", o.foci})...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets it unmount
	return cmd.Run()
}

// selected validates the flags and returns the systems and workloads that they name.
func (o options) selected() ([]system, []workload, error) {
	if o.runs < 1 || !(o.scale > 0) || flag.NArg() > 0 {
		return nil, nil, errors.New("-runs must be at least 1, -scale must be positive, and the command takes no arguments")
	}
	if o.baseline != "" {
		o.systems += ",baseline"
	} else if slices.Contains(strings.Split(o.systems, ","), "baseline") {
		return nil, nil, errors.New("-systems: baseline needs a binary; name one with -baseline")
	}
	chosen, err := pick("-systems", o.systems, systems, func(y system) string { return y.name })
	if err != nil {
		return nil, nil, err
	}
	rows, err := pick("-rows", o.rows, workloads, func(w workload) string { return w.name })
	return chosen, rows, err
}

// pick returns the elements of all that a comma-separated list names, in the order of all.
func pick[T any](flagName, list string, all []T, nameOf func(T) string) (picked []T, err error) {
	var known []string
	names := strings.Split(list, ",")
	for _, e := range all {
		if known = append(known, nameOf(e)); slices.Contains(names, nameOf(e)) {
			picked = append(picked, e)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%s: %q is unknown; choose from %s", flagName, name, strings.Join(known, ","))
		}
	}
	return picked, nil
}

// compare measures the systems and prints the table. It alternates between the systems, so that
// other activity on the machine affects them equally.
func compare(ctx context.Context, out io.Writer, o options) error {
	chosen, rows, err := o.selected()
	if err != nil {
		return err
	}
	for _, args := range [][]string{{"link", "set", "lo", "up"}, {"address", "add", mooseNetwork, "dev", "lo"}} {
		if _, err := output(exec.CommandContext(ctx, "ip", args...)); err != nil {
			return err
		}
	}
	chosen = installed(chosen)
	figures := results{}
	for range o.runs {
		for _, y := range chosen {
			if err := y.measure(ctx, o, rows, figures); err != nil {
				return err
			}
		}
	}
	_, err = io.WriteString(out, figures.table(chosen, rows)+figures.cpuTable(chosen, rows))
	return err
}

// installed returns the systems whose programs are in PATH.
func installed(all []system) []system {
	return slices.DeleteFunc(all, func(y system) bool {
		for _, program := range y.programs {
			if _, err := exec.LookPath(program); err != nil {
				fmt.Fprintf(os.Stderr, "skipping %s: %v\n", y.title, err)
				return true
			}
		}
		return false
	})
}

// output runs a command and returns its standard output. An error includes its standard error.
func output(cmd *exec.Cmd) (string, error) {
	var stdout, stderr strings.Builder
	if cmd.Stderr = &stderr; cmd.Stdout == nil {
		cmd.Stdout = &stdout
	}
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%v: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(stdout.String()), nil
}
