package cli

import (
	"context"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// commandLine is what the history of the layout says of a change.
func commandLine() string { return "foci " + strings.Join(os.Args[1:], " ") }

func layoutHistory(a *app) *cobra.Command {
	return a.ask(&cobra.Command{
		Use:   "history",
		Short: "List the last changes of the layout, and who made them",
		Long: `List the last 50 changes of the layout, with the commands that made them. Steps of moves are not listed.
LINEAGE is how often the keepers had been recovered before.

  foci layout history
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
	s := changeFlags{remoteFlags: remoteFlags{each: true}}
	var from string
	c := &cobra.Command{
		Use:   "recover",
		Short: "Let other nodes decide on the layout, after most keepers were lost for ever",
		Long: `Let nodes that are up decide on the layout, after a majority of the keepers was lost for ever. They begin
with the layout that the nodes work by now. Objects are not affected. While a majority of the
keepers answers it is refused.

Do it only if the lost keepers do not come back with their directories: a change that only they knew of is
forgotten. One that comes back all the same takes the new layout if it knows of no such change;
else it does not vote, and foci nodes says so.

If nodes do not agree on the layout, it names them; --from says whose is to hold.

  foci layout recover --dry-run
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
					n, err := findNode(l, from)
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
	f.StringVar(&from, "from", "", "the node whose layout is to hold, if nodes do not agree")
	f.BoolVar(&s.dry, "dry-run", false, "only show what it would do")
	f.BoolVar(&s.yes, "yes", false, "do not ask")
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
			return a.printRecovery(plan, "would begin")
		case !a.asksUser():
			return usagef("what only lost keepers know of the layout is given up: say --yes to do it, or --dry-run to see more")
		}
		if err := a.printRecovery(plan, "will begin"); err != nil {
			return err
		}
		if err := a.confirm(ctx, "The keepers that are lost must not come back"); err != nil {
			return err
		}
	}
	done, err := one(false)
	if err != nil {
		return err
	}
	return a.printRecovery(done, "begin")
}

func (a *app) printRecovery(r *client.Recovery, begin string) error {
	return a.print(r, func() error {
		if len(r.Silent) > 0 {
			a.message("not asked, because they do not answer: %s; changes of the layout that only they know of are given up", strings.Join(r.Silent, ", "))
		}
		return a.line("keepers %s %s with the layout of node %s, epoch %d; its epoch is then %d", strings.Join(r.Keepers, ", "), begin, r.From, r.Base, r.Epoch)
	})
}
