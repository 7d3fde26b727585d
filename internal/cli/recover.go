package cli

import (
	"context"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
)

// commandLine returns this process's command line, which the layout history records as the reason
// for a change.
func commandLine() string { return "foci " + strings.Join(os.Args[1:], " ") }

func layoutHistory(a *app) *cobra.Command {
	return a.clusterQueryCommand(&cobra.Command{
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
		l, err := cl.Layout(ctx)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, e := range l.History {
			if a.json {
				if err := a.print(e, nil); err != nil {
					return err
				}
				continue
			}
			rows = append(rows, []string{strconv.FormatUint(uint64(e.Epoch), 10), strconv.Itoa(e.Lineage), formatTime(e.Time), e.Why})
		}
		if a.json {
			return nil
		}
		return a.table("EPOCH LINEAGE TIME CHANGE", rows)
	})
}

func layoutRecover(a *app) *cobra.Command {
	s := changeFlags{remoteFlags: remoteFlags{timeoutPerOperation: true}}
	var from string
	c := &cobra.Command{
		Use:   "recover",
		Short: "Appoint new keepers after most keepers were permanently lost",
		Long: `Appoint running nodes as keepers after a majority of the keepers was permanently lost. Keepers are
the nodes that agree on layout changes. The new keepers start from the layout that the nodes
currently use, and objects are not affected. The command fails while a majority of the keepers still
responds.

Use this command only if the lost keepers will not return with their directories, because any change
that only they knew about is discarded. If a lost keeper returns anyway and knows of no such change,
it adopts the new layout. Otherwise it stays out of quorum, and foci nodes reports it as not voting.

If the nodes disagree about the layout, the command lists them. Use --from to choose which node's
layout to keep.

  # Preview the recovery
  foci layout recover --dry-run
  # Appoint the new keepers
  foci layout recover`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
				var node foci.NodeID
				if from != "" {
					l, err := s.layout(ctx, cl)
					if err != nil {
						return err
					}
					n, err := topology.FindNode(l, from)
					if err != nil {
						return err
					}
					node = n.ID
				}
				return a.recoverLayout(ctx, cl, &s, node)
			})
		},
	}
	f := c.Flags()
	f.StringVar(&from, "from", "", "node whose layout to keep if the nodes disagree")
	f.BoolVar(&s.dry, "dry-run", false, "show what would happen, and change nothing")
	f.BoolVar(&s.yes, "yes", false, "skip the confirmation prompt")
	s.add(a, c)
	return c
}

func (a *app) recoverLayout(ctx context.Context, cl *client.Client, s *changeFlags, from foci.NodeID) error {
	one := func(plan bool) (*client.Recovery, error) {
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		return cl.RecoverLayout(ctx, from, plan, commandLine())
	}
	if s.dry || !s.yes {
		plan, err := one(true)
		switch {
		case err != nil:
			return err
		case s.dry:
			return a.printRecovery(plan, "would start")
		case !a.interactive():
			return usagef("recovery discards layout changes that only the lost keepers know: pass --yes to confirm, or --dry-run for details")
		}
		if err := a.printRecovery(plan, "will start"); err != nil {
			return err
		}
		if err := a.confirm(ctx, "this replaces the keepers, and is safe only if the lost keepers never return"); err != nil {
			return err
		}
	}
	done, err := one(false)
	if err != nil {
		return err
	}
	return a.printRecovery(done, "start")
}

func (a *app) printRecovery(r *client.Recovery, verbPhrase string) error {
	return a.print(r, func() error {
		if len(r.Silent) > 0 {
			a.message("these nodes do not respond: %s; layout changes that only they know are discarded", strings.Join(r.Silent, ", "))
		}
		return a.line("keepers %s %s from the layout of node %s, epoch %d; the new layout has epoch %d", strings.Join(r.Keepers, ", "), verbPhrase, r.From, r.Base, r.Epoch)
	})
}
