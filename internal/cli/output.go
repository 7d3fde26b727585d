package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// print writes v as one line of JSON if --json was given. Otherwise it calls text, which prints
// the human-readable form.
func (a *app) print(v any, text func() error) error {
	if a.json {
		return writeJSON(a.stdout, v)
	}
	return text()
}

// jsonError is the error that a command writes to standard error with --json.
type jsonError struct {
	Error    string         `json:"error"`
	Kind     string         `json:"kind"`
	Status   int            `json:"status"`             // the exit status
	Replicas []foci.Replica `json:"replicas,omitempty"` // the outcome of the operation on each replica
	Version  string         `json:"version,omitempty"`  // the object's current version, if a condition failed
}

// printError prints why the command failed.
func (a *app) printError(err error, status int) {
	if !a.json {
		a.message("%s", a.errorText(err))
		return
	}
	f := jsonError{Error: a.withNodeNames(err.Error()), Kind: foci.KindOf(err).String(), Status: status}
	if all := foci.Replicas(nil); errors.As(err, &all) {
		f.Replicas = all
	}
	if found := (foci.Found{}); errors.As(err, &found) && !found.Version.IsZero() {
		f.Version = found.Version.String()
	}
	_ = writeJSON(a.stderr, f) // an error here cannot be reported anywhere
}

// errorText returns the text of an error. With --verbose, it appends the attempts made on each
// replica.
func (a *app) errorText(err error) string {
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

// formatTime formats a time in the local time zone, to the second.
func formatTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04:05") }

// formatAge formats a duration for people: 350ms, 12.3s, 4m10s, 26h0m0s.
func formatAge(d time.Duration) string { return display.Duration(d) }

// The exit statuses; scripts rely on them.
const (
	statusDone     = 0
	statusFailed   = 1
	statusUsage    = 2
	statusNotFound = 3
	statusUnknown  = 4
	statusSignal   = 128 // The signal number is added to this value, as in a shell.
)

// errReported makes a command fail without a further message, because the command has already
// printed its errors.
var errReported = errors.New("some operations failed")

// usageError is the error of an invalid command line.
type usageError struct{ err error }

func (u *usageError) Error() string { return u.err.Error() }
func (u *usageError) Unwrap() error { return u.err }

// usage marks err as a usage error, which has exit status 2. It returns nil for nil.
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

// usageArgs wraps an argument check so that its failures are usage errors with a hint.
func usageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		err := check(c, args)
		switch {
		case err == nil:
			return nil
		case strings.Contains(err.Error(), "arg(s)") || !c.HasSubCommands() && strings.HasPrefix(err.Error(), "unknown command"): // wrong number of arguments
			return usagef("%s; want %s; see %s --help", plural(len(args), "argument"), strings.TrimSuffix(c.UseLine(), " [flags]"), c.CommandPath())
		case c.HasSubCommands():
			return usagef("%w%s; see %s --help", err, suggestion(c, args[0]), c.CommandPath())
		}
		return usagef("%w; see %s --help", err, c.CommandPath())
	}
}

// otherNames maps each command to the names that other tools use for it. They are offered as
// suggestions and are not aliases.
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

// suggestion returns a "did you mean" hint for an unknown subcommand of c, or "" if nothing is similar.
func suggestion(c *cobra.Command, word string) string {
	for _, sub := range c.Commands() {
		sub.SuggestFor = otherNames[sub.Name()]
	}
	c.SuggestionsMinimumDistance = max(1, len(word)/3) // maximum edit distance
	names := slices.Compact(slices.Sorted(slices.Values(c.SuggestionsFor(word))))
	if len(names) > 0 {
		return " (did you mean " + strings.Join(names, " or ") + "?)"
	}
	return ""
}

// plural formats a count with its noun, such as "1 file" or "2 files".
func plural(n int, what string) string { return display.Plural(n, what) }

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
