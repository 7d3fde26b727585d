package command

import (
	"context"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
)

// ApplyDefaults completes a tree of commands. A command without an argument check accepts the number of arguments that
// its usage line shows, and a command that only holds subcommands prints its help.
func ApplyDefaults(c *cobra.Command) {
	c.Args = ArgsOf(c)
	if c.RunE == nil {
		c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	for _, sub := range c.Commands() {
		ApplyDefaults(sub)
	}
}

// ArgsOf returns the argument check of a command. The default follows a usage line such as "cp SRC... [DST]".
func ArgsOf(c *cobra.Command) cobra.PositionalArgs {
	if c.Args != nil {
		return c.Args
	}
	words := strings.Fields(c.Use)[1:]
	least, most := len(words), len(words)
	for _, word := range words {
		if strings.HasPrefix(word, "[") {
			least--
		}
		if strings.Contains(word, "...") {
			most = math.MaxInt
		}
	}
	if most == 0 {
		return UsageArgs(cobra.NoArgs)
	}
	return UsageArgs(cobra.RangeArgs(least, most))
}

// Group adds subcommands to c, and returns c.
func Group(c *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	c.AddCommand(subcommands...)
	return c
}

// RemoteCommand gives c the connection flags and the function that it runs, and returns c.
func (a *App) RemoteCommand(c *cobra.Command, run func(c *cobra.Command, r *Remote, args []string) error) *cobra.Command {
	return new(Remote).attach(a, c, run)
}

// LongCommand is like [App.RemoteCommand] for a command whose --timeout limits each operation instead of the whole command.
func (a *App) LongCommand(c *cobra.Command, run func(c *cobra.Command, r *Remote, args []string) error) *cobra.Command {
	return (&Remote{TimeoutPerOperation: true}).attach(a, c, run)
}

func (r *Remote) attach(a *App, c *cobra.Command, run func(*cobra.Command, *Remote, []string) error) *cobra.Command {
	c.RunE = func(c *cobra.Command, args []string) error { return run(c, r, args) }
	r.Add(a, c)
	return c
}

// SessionCommand is like [App.RemoteCommand] for a command that does all its work in a session.
func (a *App) SessionCommand(c *cobra.Command, run func(c *cobra.Command, s *client.Session, args []string) error) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *Remote, args []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error { return run(c, s, args) })
	})
}

// QueryCommand is like [App.RemoteCommand] for a command without arguments that does all its work within --timeout.
func (a *App) QueryCommand(c *cobra.Command, do func(context.Context, *client.Client) error) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *Remote, _ []string) error {
		ctx, cancel := context.WithTimeout(c.Context(), max(r.Timeout, 0))
		defer cancel()
		return r.WithClient(ctx, do)
	})
}
