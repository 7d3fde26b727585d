package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/cli/command"
)

// connectionNote replaces the list of connection flags in the help of a command.
const connectionNote = "--context, --remote, --credential, --timeout and others; see foci help connection"

// ownFlags returns the flags that the help of c lists, and reports whether c also has the connection
// flags. The result omits inherited flags. It keeps a connection flag that has a special meaning in c,
// as --timeout has in foci cp.
func ownFlags(c *cobra.Command) (own *pflag.FlagSet, connects bool) {
	local := c.LocalFlags()
	// A command that does not connect, such as serve, may use some of the names for its own flags.
	connects = c.Runnable()
	connection := connectionFlags()
	connection.VisitAll(func(f *pflag.Flag) { connects = connects && local.Lookup(f.Name) != nil })
	own = pflag.NewFlagSet("", pflag.ContinueOnError)
	local.VisitAll(func(f *pflag.Flag) {
		common := connection.Lookup(f.Name)
		if !connects || common == nil || common.Usage != f.Usage || common.DefValue != f.DefValue {
			own.AddFlag(f)
		}
	})
	return own, connects
}

// setUpHelp makes the help of all commands fit the terminal and leave out the connection flags.
// It also makes foci --help print the overview, and adds foci help all.
func setUpHelp(a *command.App, root *cobra.Command) {
	width := func() int { return min(cmp.Or(a.Width(), command.HelpWidth), command.HelpWidth) }
	cobraHelp := root.HelpFunc()
	fullHelp := func(c *cobra.Command) {
		c.Long = command.Reflow(c.Long, width())
		c.SetUsageTemplate(usageTemplate(c, width()))
		cobraHelp(c, nil)
		if c.Name() == connectionTopic { // cobra prints no flags for a topic.
			c.Print(connectionFlags().FlagUsagesWrapped(width()))
		}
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
			Use: "all", Short: "List every command and help topic", Args: command.UsageArgs(cobra.NoArgs),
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
	own, connects := ownFlags(c)
	flags := own.FlagUsagesWrapped(width)
	if connects {
		flags += "\nConnection Flags:\n  " + strings.ReplaceAll(command.Reflow(connectionNote, width-2), "\n", "\n  ")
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
