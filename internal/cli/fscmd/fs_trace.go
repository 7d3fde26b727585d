package fscmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/mounting"
	"github.com/foci-store/foci/internal/filesys/calltrace"
)

const fsTraceHelp = `Show the calls of a mount on this host as they end, until you press Ctrl-C or the mount ends. A line has
the start time, the latency, the calling thread, the call, its path, its result and its longest wait.
A call that is still waiting is shown once per second. Calls that the kernel serves from its cache do
not reach the mount.

Only root and the user who mounted may trace a mount. If the output is read too slowly, the command
skips calls and reports their number.

  # Show all calls
  foci fs trace /mnt/home
  # Show the calls that take 100 ms or longer, as one JSON object per line
  foci fs trace /mnt/home --min-latency 100ms --json`

func fsTrace(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "trace DIR", Short: "Show a mount's calls and their latencies live", Long: fsTraceHelp, Args: command.DirectoryArg}
	var minimum time.Duration
	command.DurationVar(c.Flags(), &minimum, "min-latency", 0, "show only the calls that take at least this long")
	c.RunE = func(c *cobra.Command, args []string) error {
		if minimum < 0 {
			return command.Usagef("--min-latency must not be negative")
		}
		began := func() { a.Message("tracing %s; press Ctrl-C to stop", args[0]) }
		return mounting.Trace(c.Context(), args[0], minimum, began, func(r *calltrace.Record) error {
			return a.Print(r, func() error { return printCall(a, r) })
		})
	}
	return c
}

func printCall(a *command.App, r *calltrace.Record) error {
	at, result, verb := r.Time.Local().Format("15:04:05.000"), "ok", ", waited for "
	switch {
	case r.Event == calltrace.Dropped:
		return a.Line("%s  skipped %s, because the output was read too slowly", at, command.Plural(int(r.Dropped), "call"))
	case r.Event == calltrace.Waiting:
		result, verb = "still waiting", " for "
	case r.Errno != 0:
		result = r.Errno.Error()
	}
	if r.Wait != "" {
		result += verb + r.WaitText
	}
	return a.Line("%s %10.3f ms  pid %-7d %-10s %s  %s", at, r.Latency.Seconds()*1000, r.PID, r.Op, command.Printable(r.Path), result)
}
