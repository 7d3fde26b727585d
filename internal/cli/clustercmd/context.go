package clustercmd

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/contexts"
)

func contextCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "context",
		Short: "Save connection settings for clusters, and switch between them",
		Long: `A context is a named set of connection settings for a cluster: the nodes to contact, a credential
and route tables. Commands use the selected context, unless --context or $FOCI_CONTEXT names
another. foci up creates and selects a context for its cluster.

Contexts are stored in foci/contexts.json in your configuration directory. Commands also save the
addresses of the other nodes that they discover there, and try those addresses when the configured
nodes are down.

  # Add a context named prod
  foci context add prod -R 10.0.0.17 -R 10.0.0.18 --credential client.credential
  # Select it
  foci context use prod
  # List the contexts
  foci context ls`,
	}, contextAdd(a), contextList(a), contextShow(a), contextUse(a), contextRemove(a))
}

func contextAdd(a *command.App) *cobra.Command {
	var n contexts.Context
	c := &cobra.Command{
		Use:   "add NAME -R NODE",
		Short: "Add or replace a context, and select it",
		Args:  command.UsageArgs(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			n.Name = args[0]
			if _, err := command.ParseTables(n.Tables); err != nil {
				return err
			}
			if n.Credential != "" {
				path, err := filepath.Abs(n.Credential)
				if err != nil {
					return err
				}
				n.Credential = path
			}
			if err := n.Validate(); err != nil {
				return command.Usage(err)
			}
			if err := contexts.Change(a.Host(), func(all *contexts.All) error { return all.Add(n) }); err != nil {
				return err
			}
			return a.Print(n, func() error { return a.Line("context %s is selected", n.Name) })
		},
	}
	f := c.Flags()
	f.StringArrayVarP(&n.Remotes, "remote", "R", nil, "node to contact, as host:port or srv:name; repeat in order of preference")
	f.StringVar(&n.Cluster, "cluster", "", "expected cluster name; nodes of other clusters reject the connection")
	f.StringVar(&n.Tables, "tables", "", "route tables to use, in order of preference")
	f.StringVar(&n.Credential, "credential", "", "credential file of this client")
	return c
}

func contextList(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the contexts; * marks the selected one",
		RunE: func(*cobra.Command, []string) error {
			all, err := contexts.Load(a.Host())
			if err != nil {
				return err
			}
			return a.Print(all, func() error {
				rows := make([][]string, len(all.Contexts))
				for i, c := range all.Contexts {
					mark := ""
					if c.Name == all.Selected {
						mark = "*"
					}
					rows[i] = []string{mark, c.Name, cmp.Or(c.Cluster, "-"), strings.Join(c.Remotes, " "), cmp.Or(c.Credential, "-")}
				}
				return a.Table("- NAME CLUSTER NODES CREDENTIAL", rows)
			})
		},
	}
}

func contextShow(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:               "show [NAME]",
		Short:             "Print the named or selected context as JSON",
		ValidArgsFunction: a.CompleteContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			all, err := contexts.Load(a.Host())
			if err != nil {
				return err
			}
			name := append(args, all.Selected)[0]
			c := all.Named(name)
			if c == nil {
				return command.NoContext(name)
			}
			return command.WriteJSON(a.Stdout, c)
		},
	}
}

func contextUse(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:               "use NAME",
		Short:             "Select a context",
		ValidArgsFunction: a.CompleteContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			return contexts.Change(a.Host(), func(all *contexts.All) error {
				if all.Named(args[0]) == nil {
					return command.NoContext(args[0])
				}
				all.Selected = args[0]
				return nil
			})
		},
	}
}

func contextRemove(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:               "rm NAME",
		Short:             "Remove a context without affecting its cluster",
		ValidArgsFunction: a.CompleteContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			return contexts.Change(a.Host(), func(all *contexts.All) error {
				if !all.Remove(args[0]) {
					return command.NoContext(args[0])
				}
				return nil
			})
		},
	}
}
