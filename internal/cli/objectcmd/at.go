package objectcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
)

// atHelp explains the flag --at in the help of each command that has it.
const atHelp = `TIME is for example "2026-12-26 14:05", 2026-12-26T14:05:09Z, "2h ago", yesterday, @1798293909 or a
version ID. A time without a zone is local, and a date alone means the start of that day.`

// addAt defines the flag --at on c.
func addAt(c *cobra.Command, help string) { c.Flags().String("at", "", help) }

// parseAt returns the value of --at, or the zero time if the flag was not given. It refuses a time
// in the future.
func parseAt(c *cobra.Command) (time.Time, error) {
	f := c.Flags().Lookup("at")
	if !f.Changed {
		return time.Time{}, nil
	}
	t, err := timearg.ParsePast(f.Value.String(), time.Now())
	if err != nil {
		return t, command.Usagef("--at %w", err)
	}
	return t, nil
}
