package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/cli/command"
)

// connectionFlags are the flags that choose a cluster and control how a command talks to it.
// [command.Remote.Add] defines them, and the help lists them apart from a command's own flags.
var connectionFlags = []string{"cluster", "context", "credential", "forward", "remote", "resends", "sniff", "stall", "tables", "timeout"}

// splitFlags separates a command's own flags from its connection flags. Inherited flags are in
// neither set.
func splitFlags(c *cobra.Command) (own, connection *pflag.FlagSet) {
	own = pflag.NewFlagSet("", pflag.ContinueOnError)
	connection = pflag.NewFlagSet("", pflag.ContinueOnError)
	local := c.LocalFlags()
	// A command that does not connect, such as serve, may use some of the names for its own flags.
	connects := !slices.ContainsFunc(connectionFlags, func(name string) bool { return local.Lookup(name) == nil })
	local.VisitAll(func(f *pflag.Flag) {
		if connects && slices.Contains(connectionFlags, f.Name) {
			connection.AddFlag(f)
		} else {
			own.AddFlag(f)
		}
	})
	return own, connection
}

// setUpHelp makes the help of all commands fit the terminal and list connection flags separately.
// It also makes foci --help print the overview, and adds foci help all.
func setUpHelp(a *command.App, root *cobra.Command) {
	width := func() int { return min(cmp.Or(a.Width(), command.HelpWidth), command.HelpWidth) }
	cobraHelp := root.HelpFunc()
	fullHelp := func(c *cobra.Command) {
		c.Long = command.Reflow(c.Long, width())
		c.SetUsageTemplate(usageTemplate(c, width()))
		cobraHelp(c, nil)
	}
	root.SetHelpFunc(func(c *cobra.Command, _ []string) {
		if c == root {
			c.Print(overview(root, width()))
		} else {
			fullHelp(c)
		}
	})
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = knownCommand
		help.AddCommand(&cobra.Command{
			Use: "all", Short: "List every command", Args: command.UsageArgs(cobra.NoArgs),
			Run: func(*cobra.Command, []string) {
				root.InitDefaultHelpFlag()
				fullHelp(root)
			},
		})
	}
}

// usageTemplate returns cobra's usage template with the flag sections of c filled in. The template
// omits aliases, so that the help shows one name for each command.
func usageTemplate(c *cobra.Command, width int) string {
	own, connection := splitFlags(c)
	flags := own.FlagUsagesWrapped(width)
	if connection.HasFlags() {
		flags += "\nConnection Flags:\n" + connection.FlagUsagesWrapped(width)
	}
	return strings.NewReplacer(
		"gt (len .Aliases) 0", "false",
		".LocalFlags.FlagUsages", fmt.Sprintf("%q", flags),
		".InheritedFlags.FlagUsages", fmt.Sprintf("%q", c.InheritedFlags().FlagUsagesWrapped(width)),
	).Replace(c.UsageTemplate())
}

// knownCommand makes foci help fail if its argument is not a command.
func knownCommand(help *cobra.Command, args []string) error {
	if c, _, err := help.Root().Find(args); len(args) > 0 && (err != nil || c == help.Root()) {
		return command.Usagef("unknown command %q%s; see foci help all", args[0], command.Suggestion(help.Root(), args[0]))
	}
	return nil
}
