package clustercmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/report"
)

const layoutGroupsHelp = `Change the default groups of a cluster with manual placement, and move every replicated bucket that uses
them. Each group stores one replica. Reads and writes continue meanwhile. Without GROUPS, show the
running change. With automatic placement, use foci layout replicas instead.

The default groups also store the users and settings. S3 stops for every bucket when these groups lose
their quorum, so use five groups if S3 must survive two failures.

All nodes of the new groups must be up. If a node is lost during the change, repeat the command or
cancel the change. The command needs an administrator credential.

  # Show the bytes to copy, the resulting space, and the failures that three replicas tolerate
  foci layout groups 1,2,3 --dry-run
  # Grow to three replicas
  foci layout groups 1,2,3 --wait
  # Wait for the running change, even if it moves only one bucket
  foci layout groups --wait
  # Return to the groups from which the running change started
  foci layout groups --cancel`

func layoutGroups(a *command.App) *cobra.Command {
	var q bucketcmd.GroupRequest
	c := &cobra.Command{
		Use:   "groups [GROUPS]",
		Short: "Change the default groups, and with them the number of replicas",
		Long:  layoutGroupsHelp,
	}
	q.AddFlags(c)
	c.Flags().BoolVar(&q.Cancel, "cancel", false, "make the running change return to its original groups")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		switch {
		case len(args) > 0 && q.Cancel:
			return command.Usagef("--cancel takes no groups: the running change returns to its original groups")
		case len(args) > 0:
			if err := q.SetGroups(args[0]); err != nil {
				return err
			}
		case q.Cancel:
		case q.DryRun || q.Yes:
			return command.Usagef("--dry-run and --yes need a list of groups, or --cancel")
		default:
			return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return showGroups(ctx, a, r, cl, q.Wait) })
		}
		return q.Run(c.Context(), a, r)
	})
}

// showGroups prints the default groups with the running change and conversions, or waits for them.
func showGroups(ctx context.Context, a *command.App, r *command.Remote, cl *client.Client, wait bool) error {
	l, err := fetchLayout(ctx, r, cl)
	if err != nil {
		return err
	}
	changes := l.Changes()
	if len(changes) > 0 && wait {
		for _, c := range changes {
			if err := bucketcmd.WaitForGroups(ctx, a, cl, &report.GroupPlan{Epoch: l.Epoch, Bucket: c.Bucket, Target: c.Target, Erasure: c.Erasure, Automatic: c.Automatic}); err != nil {
				return err
			}
		}
		if !a.JSON {
			return nil
		}
		return showGroups(ctx, a, r, cl, false)
	}
	return a.Print(struct {
		DefaultGroups []foci.Group               `json:"default_groups"`
		GroupChange   *bucketlayout.GroupChange  `json:"group_change,omitempty"`
		Conversions   []bucketlayout.GroupChange `json:"conversions,omitempty"`
	}{l.DefaultGroups, l.GroupChange, l.Conversions}, func() (err error) {
		if len(changes) == 0 {
			return a.Line("the default groups are %s; no change of groups is running", layout.GroupList(l.DefaultGroups))
		}
		for _, c := range changes {
			err = cmp.Or(err, bucketcmd.PrintGroupChange(a, &c))
		}
		return err
	})
}
