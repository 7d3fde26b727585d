package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Main runs a command line on the process's standard streams and returns the exit status.
// args does not include the program name.
func Main(args []string) int {
	a := &app{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}
	if helper := helpers[filepath.Base(os.Args[0])]; helper != nil {
		return helper(a, args)
	}
	return start(a, args)
}

// start runs a command line, cancels it on SIGINT or SIGTERM, and returns the exit status.
func start(a *app, args []string) int {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		s := <-signals
		if !a.keepSignals.Load() {
			signal.Reset(os.Interrupt, syscall.SIGTERM) // A second signal terminates the process immediately.
		}
		cancel(signalCause(s.(syscall.Signal)))
	}()
	return run(ctx, a, args)
}

// app holds the state that all commands share: the standard streams and the global flags.
type app struct {
	shutdown
	stdin  io.Reader
	stdout io.Writer
	stderr io.Writer
	json   bool // --json: one JSON object per line on stdout

	now func() int64 // now is the clock of foci serve. Nil means the system clock; tests skew it.

	verbose        bool   // --verbose: show each attempt behind an error
	omittedColumns string // omittedColumns lists the columns that were last reported as dropped from a table.

	knownNodes atomic.Pointer[[]layout.Node] // knownNodes lists the cluster's nodes once the command has connected.
}

// run executes one command line and returns the exit status.
func run(ctx context.Context, a *app, args []string) int {
	root := rootCommand(a)
	root.SetArgs(args)
	a.abandon = make(chan error, 1)
	err := a.await(ctx, func() error { return root.ExecuteContext(ctx) })
	var ended childExit
	if errors.As(err, &ended) {
		return int(ended)
	}
	status := exitStatus(err)
	var by signalCause
	if err != nil && errors.As(context.Cause(ctx), &by) {
		status = statusSignal + int(by)
	}
	if err != nil && !errors.Is(err, errReported) {
		a.printError(err, status)
	}
	return status
}

// signalCause is the cancellation cause of a command's context after a signal.
type signalCause syscall.Signal

func (i signalCause) Error() string { return syscall.Signal(i).String() + " signal received" }

func rootCommand(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "foci",
		Short: "A masterless, append-only object store for machines with more than one network",
		Long: `Foci stores objects named bucket/key on a cluster without a master. Every write is
a transaction: either a quorum of replicas stores it, or it returns an error.

  # Run a three-node cluster on this machine
  foci up
  # Store an object
  echo hello | foci put docs/hello.txt
  # Read it back
  foci get docs/hello.txt

The exit status is 0 on success, 1 on failure, 2 for incorrect usage, 3 if the object was not found,
and 4 if the outcome is unknown. SIGINT and SIGTERM stop a command within a second, with status 130
and 143. Tables are fitted to the width of the terminal, or to $COLUMNS.`,
		Args:              usageArgs(cobra.NoArgs),
		RunE:              func(c *cobra.Command, _ []string) error { return c.Help() },
		PersistentPreRunE: checkPathFlags,
		SilenceErrors:     true,
		SilenceUsage:      true,
	}
	root.SetIn(a.stdin)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return usagef("%w; see %s --help", err, c.CommandPath()) })
	root.PersistentFlags().BoolVar(&a.json, "json", false, "print JSON, one object per line")
	root.PersistentFlags().BoolVarP(&a.verbose, "verbose", "v", false, "on an error, show the time, network path and result of every attempt")
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title + ":"})
		for _, build := range group.commands {
			c := build(a)
			c.GroupID = group.title
			root.AddCommand(c)
		}
	}
	root.AddCommand(versionCommand(a), manCommand(a))
	a.setUpHelp(root)
	return root
}

// commandGroups lists the commands under their headings in foci help. The help sorts each group
// by name.
var commandGroups = []struct {
	title    string
	commands []func(*app) *cobra.Command
}{
	{"Objects", []func(*app) *cobra.Command{
		putCommand, getCommand, appendCommand, updateCommand, rmCommand, undeleteCommand,
		lsCommand, statCommand, shareCommand, historyCommand, duCommand,
		cpCommand, mvCommand, syncCommand, watchCommand, lockCommand, retentionCommand,
	}},
	{"Buckets and users", []func(*app) *cobra.Command{
		bucketCommand, userCommand, credentialCommand, keyCommand,
	}},
	{"File systems", []func(*app) *cobra.Command{
		fsCommand, mountCommand, umountCommand,
	}},
	{"Cluster", []func(*app) *cobra.Command{
		upCommand, downCommand, initCommand, serveCommand, contextCommand, consoleCommand,
		nodesCommand, usageCommand, nodeCommand, backendCommand, layoutCommand,
		backupCommand, restoreCommand, upgradeCommand, scrubCommand, repairCommand, compactCommand, gcCommand,
	}},
	{"Diagnostics", []func(*app) *cobra.Command{
		doctorCommand, eventsCommand, routeCommand, meshCommand, txnsCommand, traceCommand, benchCommand,
	}},
}

// buildInfo identifies the source that this binary was built from.
type buildInfo struct {
	Version  string `json:"version"`            // Version is the package's version, or else the module's: "(devel)" for a working tree.
	Revision string `json:"revision,omitempty"` // version control revision
	Modified bool   `json:"modified,omitempty"` // Modified reports whether the working tree had uncommitted changes.
	Go       string `json:"go"`

	Protocols wire.Protocols `json:"protocols"` // supported wire protocol versions
}

func versionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary and its supported protocol versions",
		Long: `Print the version and source revision of this binary, and the protocol versions that it supports.

  # Print the versions as JSON
  foci version --json`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			b := readBuildInfo()
			return a.print(b, func() error {
				return a.line("%v", b)
			})
		},
	}
}

func readBuildInfo() buildInfo {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return buildInfo{Version: "unknown", Protocols: wire.Spoken()}
	}
	b := buildInfo{Version: cmp.Or(status.PackageVersion(), info.Main.Version), Go: info.GoVersion, Protocols: wire.Spoken()}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func (b buildInfo) String() string {
	s := "foci " + b.Version
	if b.Revision != "" {
		s += " revision " + b.Revision
	}
	if b.Modified {
		s += " with uncommitted changes"
	}
	return s + " " + b.Go + " protocol " + b.Protocols.String()
}
