package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// print writes v as one line of JSON with --json, else calls people.
func (a *app) print(v any, people func() error) error {
	if a.json {
		return writeJSON(a.stdout, v)
	}
	return people()
}

// failure is how a command with --json says on standard error why it failed.
type failure struct {
	Error    string         `json:"error"`
	Kind     string         `json:"kind"`
	Status   int            `json:"status"`             // the exit status
	Replicas []foci.Replica `json:"replicas,omitempty"` // each replica, and what became of the operation there
	Version  string         `json:"version,omitempty"`  // of what is there, when that does not meet a condition
}

// failed prints why the command failed.
func (a *app) failed(err error, status int) {
	if !a.json {
		a.message("%s", a.explained(err))
		return
	}
	f := failure{Error: a.withNodeNames(err.Error()), Kind: foci.KindOf(err).String(), Status: status}
	if all := foci.Replicas(nil); errors.As(err, &all) {
		f.Replicas = all
	}
	if found := (foci.Found{}); errors.As(err, &found) && !found.Version.IsZero() {
		f.Version = found.Version.String()
	}
	_ = writeJSON(a.stderr, f) // an error here cannot be reported anywhere
}

// explained is the text of an error; with --verbose every attempt at each replica follows.
func (a *app) explained(err error) string {
	text := err.Error()
	if !a.verbose {
		return text
	}
	all := foci.Replicas(nil)
	if !errors.As(err, &all) {
		all = foci.Replicas{{Err: err}}
	}
	for _, r := range all {
		attempts := r.Attempts()
		if attempts == "" {
			continue
		}
		text += "\nattempts"
		if r.Group != 0 {
			text += fmt.Sprintf(" at group %d", r.Group)
		}
		text += ": " + attempts
	}
	return text
}

// formatTime is how times are shown to people: local, to the second.
func formatTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04:05") }

// formatAge formats a duration for people: 350ms, 12.3s, 4m10s, 26h0m0s.
func formatAge(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// The exit statuses; scripts rely on them.
const (
	statusDone     = 0
	statusFailed   = 1
	statusUsage    = 2
	statusNotFound = 3
	statusUnknown  = 4
	statusSignal   = 128 // and the number of the signal that ended the command, as a shell has it
)

// errReported ends a command that has already printed its errors.
var errReported = errors.New("some of it failed")

// usageError is the error of an invalid command line.
type usageError struct{ err error }

func (u *usageError) Error() string { return u.err.Error() }
func (u *usageError) Unwrap() error { return u.err }

// usage marks an error as the caller's wrong usage.
func usage(err error) error {
	if err == nil {
		return nil
	}
	return &usageError{err}
}

// usagef makes a usage error.
func usagef(format string, args ...any) error {
	return usage(foci.Errorf(foci.Invalid, format, args...))
}

// usageArgs turns what an argument check finds into a usage error.
func usageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		err := check(c, args)
		switch {
		case err == nil:
			return nil
		case strings.Contains(err.Error(), "arg(s)") || !c.HasSubCommands() && strings.HasPrefix(err.Error(), "unknown command"): // their number is wrong
			return usagef("%s; want %s; see %s --help", plural(len(args), "argument"), strings.TrimSuffix(c.UseLine(), " [flags]"), c.CommandPath())
		case c.HasSubCommands():
			return usagef("%w%s; see %s --help", err, meant(c, args[0]), c.CommandPath())
		}
		return usagef("%w; see %s --help", err, c.CommandPath())
	}
}

// otherNames are what other programs call a command.
var otherNames = map[string][]string{
	"bucket": {"buckets", "mb", "rb"},
	"cp":     {"copy"},
	"down":   {"stop"},
	"events": {"log", "logs"},
	"get":    {"cat", "download", "read"},
	"ls":     {"dir", "list"},
	"mv":     {"move", "rename"},
	"nodes":  {"members", "status"},
	"put":    {"upload", "write"},
	"rm":     {"del", "delete", "remove"},
	"serve":  {"run", "server"},
	"stat":   {"head", "info"},
	"up":     {"start"},
}

// meant names the commands that an unknown word may stand for.
func meant(c *cobra.Command, word string) string {
	for _, sub := range c.Commands() {
		sub.SuggestFor = otherNames[sub.Name()]
	}
	c.SuggestionsMinimumDistance = max(1, len(word)/3) // letters that differ
	names := slices.Compact(slices.Sorted(slices.Values(c.SuggestionsFor(word))))
	if len(names) > 0 {
		return " (did you mean " + strings.Join(names, " or ") + "?)"
	}
	return ""
}

// plural is a number with what it counts.
func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// exitStatus is the exit status of an error.
func exitStatus(err error) int {
	var u *usageError
	var argument *transfer.ArgumentError
	switch {
	case err == nil:
		return statusDone
	case errors.As(err, &u), errors.As(err, &argument):
		return statusUsage
	}
	switch foci.KindOf(err) {
	case foci.NotFound:
		return statusNotFound
	case foci.OutcomeUnknown:
		return statusUnknown
	}
	return statusFailed
}
