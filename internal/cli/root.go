package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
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
	return start(&app{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}, args)
}

// start executes a command line until it is done, or a signal ends it, and returns the exit status.
func start(a *app, args []string) int {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		s := <-signals
		signal.Reset(os.Interrupt, syscall.SIGTERM) // a second one ends the process at once
		cancel(interrupted(s.(syscall.Signal)))
	}()
	return run(ctx, a, args)
}

// app is what commands share: where data and messages go.
type app struct {
	ending
	stdin  io.Reader
	stdout io.Writer
	stderr io.Writer
	json   bool // --json: one JSON object per line on stdout

	now func() int64 // clock of a node; nil: the system's. Tests have wrong ones

	verbose bool   // --verbose: show each attempt behind an error
	leftOut string // columns of the last table for which there was no room

	knownNodes atomic.Pointer[[]layout.Node] // knownNodes lists the cluster's nodes once the command has connected.
}

// run executes one command line and returns the exit status.
func run(ctx context.Context, a *app, args []string) int {
	root := rootCommand(a)
	root.SetArgs(args)
	a.abandon = make(chan error, 1)
	err := a.await(ctx, func() error { return root.ExecuteContext(ctx) })
	var ended commandEnded
	if errors.As(err, &ended) {
		return int(ended)
	}
	status := exitStatus(err)
	var by interrupted
	if err != nil && errors.As(context.Cause(ctx), &by) {
		status = statusSignal + int(by)
	}
	if err != nil && !errors.Is(err, errReported) {
		a.failed(err, status)
	}
	return status
}

// interrupted is why the context of a command ends after a signal.
type interrupted syscall.Signal

func (i interrupted) Error() string { return syscall.Signal(i).String() + " signal received" }

func rootCommand(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "foci",
		Short: "A masterless, append-only object store for machines with more than one network",
		Long: `Foci stores objects named bucket/key on a cluster without a master. Every write is
a transaction: stored by a quorum of its replicas, or failed with an error that says so.

  foci up                                  three nodes on this machine, for trying out
  echo hello | foci put docs/hello.txt     store an object
  foci get docs/hello.txt                  read it back

Exit status: 0 done, 1 failed, 2 wrong usage, 3 not found, 4 outcome unknown. SIGINT and SIGTERM
end a command within a second, with 130 and 143. Tables fit the terminal, or $COLUMNS characters.`,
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
	root.PersistentFlags().BoolVarP(&a.verbose, "verbose", "v", false, "show every attempt behind an error: when, by which path, and what came back")
	for _, add := range commands {
		root.AddCommand(add(a))
	}
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		width := min(cmp.Or(a.width(), helpWidth), helpWidth)
		c.Long = flowed(c.Long, width)
		c.SetUsageTemplate(strings.ReplaceAll(c.UsageTemplate(), ".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", width)))
		help(c, args)
	})
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = knownCommand
	}
	return root
}

// knownCommand has foci help fail for what is no command.
func knownCommand(help *cobra.Command, args []string) error {
	if c, _, err := help.Root().Find(args); len(args) > 0 && (err != nil || c == help.Root()) {
		return usagef("unknown command %q%s; see foci help", args[0], meant(help.Root(), args[0]))
	}
	return nil
}

// commands are all commands; the help text sorts them by name.
var commands = []func(*app) *cobra.Command{
	initCommand,
	contextCommand,
	credentialCommand, userCommand,
	putCommand,
	getCommand,
	appendCommand,
	statCommand, watchCommand, lockCommand, updateCommand,
	historyCommand,
	rmCommand,
	lsCommand, bucketCommand,
	cpCommand, mvCommand, syncCommand, duCommand,
	backupCommand, restoreCommand,
	benchCommand,
	nodesCommand, nodeCommand, backendCommand, layoutCommand,
	routeCommand, doctorCommand,
	meshCommand, eventsCommand,
	txnsCommand,
	traceCommand,
	scrubCommand, repairCommand,
	compactCommand,
	serveCommand,
	manCommand,
	upCommand, downCommand,
	versionCommand,
}

// buildInfo says which source this binary was made from.
type buildInfo struct {
	Version  string `json:"version"`            // Version is the package's version, or else the module's: "(devel)" for a working tree.
	Revision string `json:"revision,omitempty"` // of the repository
	Modified bool   `json:"modified,omitempty"` // the working tree differed from it
	Go       string `json:"go"`

	Protocols wire.Protocols `json:"protocols"` // of the wire
}

func versionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print which source this binary was built from, and the protocol versions that it speaks",
		Long: `Print which source this binary was built from, and the protocol versions that it speaks.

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
		s += " with changes"
	}
	return s + " " + b.Go + " protocol " + b.Protocols.String()
}
