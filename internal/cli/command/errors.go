package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// jsonError is the error that a command writes to standard error with --json.
type jsonError struct {
	Error    string         `json:"error"`
	Kind     string         `json:"kind"`
	Status   int            `json:"status"`             // the exit status
	Replicas []foci.Replica `json:"replicas,omitempty"` // the outcome of the operation on each replica
	Version  string         `json:"version,omitempty"`  // the object's current version, if a condition failed
}

// PrintError prints why the command failed.
func (a *App) PrintError(err error, status int) {
	if !a.JSON {
		a.Message("%s", a.ErrorText(err))
		return
	}
	f := jsonError{Error: a.WithNodeNames(err.Error()), Kind: foci.KindOf(err).String(), Status: status}
	if all := foci.Replicas(nil); errors.As(err, &all) {
		f.Replicas = all
	}
	if found := (foci.Found{}); errors.As(err, &found) && !found.Version.IsZero() {
		f.Version = found.Version.String()
	}
	_ = WriteJSON(a.Stderr, f) // an error here cannot be reported anywhere
}

// ErrorText returns the text of an error. With --verbose, it appends the attempts made on each
// replica.
func (a *App) ErrorText(err error) string {
	text := err.Error()
	if a.HidesInternals() {
		return a.peer.Load().Layout().ErrorText(err)
	}
	if !a.Verbose {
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

// The exit statuses; scripts rely on them.
const (
	StatusDone     = 0
	StatusFailed   = 1
	StatusUsage    = 2
	StatusNotFound = 3
	statusUnknown  = 4
	StatusSignal   = 128 // The signal number is added to this value, as in a shell.
)

// ErrReported makes a command fail without a further message, because the command has already
// printed its errors.
var ErrReported = errors.New("some operations failed")

// usageError is the error of an invalid command line.
type usageError struct{ err error }

func (u *usageError) Error() string { return u.err.Error() }
func (u *usageError) Unwrap() error { return u.err }

// Usage marks err as a usage error, which has exit status 2. It returns nil for nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &usageError{err}
}

// Usagef makes a usage error.
func Usagef(format string, args ...any) error {
	return Usage(foci.Errorf(foci.Invalid, format, args...))
}

// UsageArgs wraps an argument check so that its failures are usage errors with a hint.
func UsageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		err := check(c, args)
		switch {
		case err == nil:
			return nil
		case strings.Contains(err.Error(), "arg(s)") || !c.HasSubCommands() && strings.HasPrefix(err.Error(), "unknown command"): // wrong number of arguments
			return Usagef("%s; want %s; see %s --help", Plural(len(args), "argument"), strings.TrimSuffix(c.UseLine(), " [flags]"), c.CommandPath())
		case c.HasSubCommands() && !c.HasParent():
			return Usagef("%w%s; see foci help all", err, Suggestion(c, args[0]))
		case c.HasSubCommands():
			return Usagef("%w%s; see %s --help", err, Suggestion(c, args[0]), c.CommandPath())
		}
		return Usagef("%w; see %s --help", err, c.CommandPath())
	}
}

// otherNames maps each command to the names that other tools use for it. They are offered as suggestions and are not
// aliases. A map key of one word applies to every command or subcommand of that name, and a longer key is the path of
// one command.
var otherNames = map[string][]string{
	"access-key":        {"keys"},
	"backend":           {"disks", "drive", "drives"},
	"bucket":            {"buckets", "mb", "rb"},
	"bucket set":        {"versioning"},
	"client-credential": {"cred", "credential", "credentials"},
	"cp":                {"copy"},
	"down":              {"stop"},
	"du":                {"size"},
	"events":            {"log", "logs"},
	"fs":                {"filesystem", "volume"},
	"get":               {"cat", "download", "read"},
	"history":           {"versions"},
	"ls":                {"dir", "list"},
	"master-key":        {"key", "keys"},
	"mirror":            {"replicate", "replication"},
	"mv":                {"move", "rename"},
	"node":              {"members", "nodes"},
	"policy":            {"policies"},
	"provider":          {"oidc", "sso"},
	"put":               {"upload", "write"},
	"revocation":        {"deny", "revoke", "revocations"},
	"rm":                {"del", "delete", "remove"},
	"rotate-secret":     {"key", "keys", "passwd"},
	"serve":             {"run", "server"},
	"settings":          {"config"},
	"share":             {"presign"},
	"stat":              {"head", "info"},
	"status":            {"health"},
	"up":                {"start"},
	"usage":             {"df"},
	"user-group":        {"group", "groups"},
}

// maxNested is the largest number of nested commands that a hint names. A word that matches more
// commands, such as add, does not tell which command the user wants.
const maxNested = 3

// nestedCommands returns the commands below c that the given word may stand for, as paths that start below c.
func nestedCommands(c *cobra.Command, word string) (paths []string) {
	for _, sub := range c.Commands() {
		if sub.Hidden {
			continue
		}
		_, path, _ := strings.Cut(sub.CommandPath(), " ")
		if word == sub.Name() || word == sub.Name()+"s" || slices.Contains(otherNames[path], word) {
			paths = append(paths, sub.Name())
		}
		for _, below := range nestedCommands(sub, word) {
			paths = append(paths, sub.Name()+" "+below)
		}
	}
	return paths
}

// Suggestion returns a "did you mean" hint for an unknown subcommand of c, or "" if nothing is similar.
func Suggestion(c *cobra.Command, word string) string {
	for _, sub := range c.Commands() {
		sub.SuggestFor = otherNames[sub.Name()]
	}
	c.SuggestionsMinimumDistance = max(1, len(word)/3) // maximum edit distance
	names := c.SuggestionsFor(word)
	if nested := nestedCommands(c, word); len(nested) <= maxNested {
		names = append(names, nested...)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > 0 {
		return " (did you mean " + strings.Join(names, " or ") + "?)"
	}
	return ""
}

// ExitStatus is the exit status of an error.
func ExitStatus(err error) int {
	var u *usageError
	var argument *transfer.ArgumentError
	switch {
	case err == nil:
		return StatusDone
	case errors.As(err, &u), errors.As(err, &argument):
		return StatusUsage
	}
	switch foci.KindOf(err) {
	case foci.NotFound:
		return StatusNotFound
	case foci.OutcomeUnknown:
		return statusUnknown
	}
	return StatusFailed
}

// Exit is an error that ends foci with a nonzero status and without a message. It carries the status of a child
// command, or a result that the command has already printed.
type Exit int

func (e Exit) Error() string {
	return fmt.Sprintf("the command exited with status %d", int(e))
}
