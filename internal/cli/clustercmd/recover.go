package clustercmd

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/topology"
)

func layoutHistory(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "history",
		Short: "List recent layout changes and the commands that made them",
		Long: `List the last 50 layout changes and the commands that made them. The intermediate steps of moves are
not listed. LINEAGE is the number of times that foci layout recover had replaced the keepers before
the change.

  # Print a table
  foci layout history
  # Print one JSON object per change
  foci layout history --json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := topology.Layout(ctx, cl)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, e := range l.History {
			rows = a.List(rows, e, []string{strconv.FormatUint(uint64(e.Epoch), 10), strconv.Itoa(e.Lineage), command.FormatTime(e.Time), e.Why})
		}
		return a.Table("EPOCH LINEAGE TIME CHANGE", rows)
	})
}

func layoutRecover(a *command.App) *cobra.Command {
	s := changeFlags{Remote: command.Remote{TimeoutPerOperation: true}}
	var from string
	c := &cobra.Command{
		Use:   "recover",
		Short: "Appoint new keepers after most keepers were permanently lost",
		Long: `Appoint running nodes as keepers after a majority of the keepers was permanently lost. Keepers are the
nodes that agree on layout changes. The new keepers start from the layout that the nodes use, and
objects are not affected.

Use this command only if the lost keepers will not return with their directories, because any change
that only they knew about is discarded. A keeper that returns with such a change stays out of quorum.

If the nodes disagree about the layout, the command lists them. Use --from to choose which node's layout
to keep.

  # Preview the recovery
  foci layout recover --dry-run
  # Appoint the new keepers
  foci layout recover`,
		RunE: func(c *cobra.Command, _ []string) error {
			return s.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
				var node foci.NodeID
				if from != "" {
					l, err := fetchLayout(ctx, &s.Remote, cl)
					if err != nil {
						return err
					}
					n, err := topology.FindNode(l, from)
					if err != nil {
						return err
					}
					node = n.ID
				}
				return recoverLayout(ctx, a, cl, &s, node)
			})
		},
	}
	f := c.Flags()
	f.StringVar(&from, "from", "", "node whose layout to keep if the nodes disagree")
	f.BoolVar(&s.dry, "dry-run", false, "show what would happen, and change nothing")
	f.BoolVar(&s.yes, "yes", false, "skip the confirmation prompt")
	s.Add(a, c)
	return c
}

func recoverLayout(ctx context.Context, a *command.App, cl *client.Client, s *changeFlags, from foci.NodeID) error {
	one := func(plan bool) (*topology.Recovery, error) {
		ctx, cancel := context.WithTimeout(ctx, s.Timeout)
		defer cancel()
		return topology.RecoverLayout(ctx, cl, from, plan, command.Invocation())
	}
	if s.dry || !s.yes {
		plan, err := one(true)
		switch {
		case err != nil:
			return err
		case s.dry:
			return printRecovery(a, plan, "would start")
		case !a.Interactive():
			return command.Usagef("recovery discards layout changes that only the lost keepers know: pass --yes to confirm, or --dry-run for details")
		}
		if err := printRecovery(a, plan, "will start"); err != nil {
			return err
		}
		if err := a.Confirm(ctx, "this replaces the keepers, and is safe only if the lost keepers never return"); err != nil {
			return err
		}
	}
	done, err := one(false)
	if err != nil {
		return err
	}
	return printRecovery(a, done, "start")
}

func printRecovery(a *command.App, r *topology.Recovery, verbPhrase string) error {
	return a.Print(r, func() error {
		if len(r.Silent) > 0 {
			a.Message("these nodes do not respond: %s; layout changes that only they know are discarded", strings.Join(r.Silent, ", "))
		}
		return a.Line("keepers %s %s from the layout of node %s, epoch %d; the new layout has epoch %d", strings.Join(r.Keepers, ", "), verbPhrase, r.From, r.Base, r.Epoch)
	})
}
