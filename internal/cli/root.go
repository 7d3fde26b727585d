package cli

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/clustercmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/diagcmd"
	"github.com/foci-store/foci/internal/cli/fscmd"
	"github.com/foci-store/foci/internal/cli/jobcmd"
	"github.com/foci-store/foci/internal/cli/objectcmd"
)

// Main runs a command line on the process's standard streams and returns the exit status.
// args does not include the program name.
func Main(args []string) int {
	a := &command.App{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, OwnsProcess: true}
	if helper := helpers[filepath.Base(os.Args[0])]; helper != nil {
		return helper(a, args)
	}
	return start(a, args)
}

// start runs a command line, cancels it on SIGINT or SIGTERM, and returns the exit status.
func start(a *command.App, args []string) int {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		s := <-signals
		if !a.KeepSignals.Load() {
			signal.Reset(os.Interrupt, syscall.SIGTERM) // A second signal terminates the process immediately.
		}
		cancel(command.SignalCause(s.(syscall.Signal)))
	}()
	return Run(ctx, a, args)
}

// Run executes one command line and returns the exit status.
func Run(ctx context.Context, a *command.App, args []string) int {
	root := NewRoot(a)
	root.SetArgs(args)
	checkFlags := root.PersistentPreRunE
	root.PersistentPreRunE = func(c *cobra.Command, operands []string) error {
		a.WarnOfRepeatedFlags(c, args)
		return checkFlags(c, operands)
	}
	return a.Execute(ctx, root)
}

// NewRoot builds the foci command with all its subcommands.
func NewRoot(a *command.App) *cobra.Command {
	root := &cobra.Command{
		Use:               "foci",
		Short:             "A masterless, append-only object store for machines with more than one network",
		Long:              introduction + "\n\n" + conventions,
		PersistentPreRunE: command.CheckPathFlags,
		SilenceErrors:     true,
		SilenceUsage:      true,
	}
	root.SetIn(a.Stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return command.Usagef("%w; see %s --help", err, c.CommandPath())
	})
	root.PersistentFlags().BoolVar(&a.JSON, "json", false, "print JSON, one object per line")
	root.PersistentFlags().BoolVarP(&a.Verbose, "verbose", "v", false, "on an error, show the time, network path and result of every attempt")
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title + ":"})
		for _, c := range group.commands(a) {
			c.GroupID = group.title
			root.AddCommand(c)
		}
	}
	command.ApplyDefaults(root)
	root.AddCommand(versionCommand(a), manCommand(a))
	root.AddCommand(helpTopics()...)
	setUpHelp(a, root)
	return root
}

// commandGroups lists the commands under their headings in foci help all. The help sorts each group
// by name.
var commandGroups = []struct {
	title    string
	commands func(*command.App) []*cobra.Command
}{
	{"Objects", objectcmd.Commands},
	{"Buckets and users", bucketcmd.Commands},
	{"File systems", fscmd.Commands},
	{"Imports, mirrors and events", jobcmd.Commands},
	{"Cluster", clustercmd.Commands},
	{"Diagnostics", diagcmd.Commands},
}
