package command

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/transport/network"
)

// App holds the state that all commands share: the standard streams and the global flags.
type App struct {
	shutdown
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	JSON   bool // --json: one JSON object per line on stdout

	// Env holds the variables that select a cluster, locate the user's contexts and configure a server, such as
	// FOCI_REMOTE and HOME. Nil means the environment of the process.
	Env map[string]string

	// OwnsProcess reports whether the command has the process to itself. Only then does a server subscribe to SIGHUP,
	// manage the process's memory and report to systemd. If OwnsProcess is false, the server treats each value from the
	// Hangups channel as a SIGHUP. Hangups may be nil.
	OwnsProcess bool
	Hangups     chan os.Signal
	// Network opens the command's connections and listeners. Nil means the operating system's network.
	Network network.Network

	Now func() int64 // Now is the clock of foci serve. Nil means the system clock; tests skew it.

	Verbose        bool   // --verbose: show each attempt behind an error
	listErr        error  // listErr is the first error of [App.PrintItem].
	omittedColumns string // omittedColumns lists the columns that were last reported as dropped from a table.

	knownNodes atomic.Pointer[[]layout.Node] // knownNodes lists the cluster's nodes once the command has connected.
	peer       atomic.Pointer[peer.Peer]     // peer is the command's connection to the cluster, or nil.
	// progressLine is the display that occupies the terminal's last line, or nil.
	progressLine atomic.Pointer[mpb.Progress]
}

// Host returns the machine on which the command runs.
func (a *App) Host() hostenv.Host { return hostenv.Host{Network: a.Network, Env: a.Env, Now: a.Now} }

// Execute runs root, prints its error, and returns the exit status. It returns soon after ctx is
// done, even if the command is blocked.
func (a *App) Execute(ctx context.Context, root *cobra.Command) int {
	a.abandon = make(chan error, 1)
	err := a.await(ctx, func() error {
		err := root.ExecuteContext(ctx)
		return cmp.Or(err, a.listErr)
	})
	if ended, ok := errors.AsType[Exit](err); ok {
		return int(ended)
	}
	status := ExitStatus(err)
	var by SignalCause
	if err != nil && errors.As(context.Cause(ctx), &by) {
		status = StatusSignal + int(by)
	}
	if err != nil && !errors.Is(err, ErrReported) {
		a.PrintError(err, status)
	}
	return status
}

// Invocation returns this process's command line, which the layout history records as the reason
// for a change.
func Invocation() string { return "foci " + strings.Join(os.Args[1:], " ") }
