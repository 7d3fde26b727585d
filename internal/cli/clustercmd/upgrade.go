package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

func upgradeCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "upgrade",
		Short: "Show the progress of an upgrade, and finalize it",
		Long: `Upgrade a cluster by restarting one node at a time with the new binary. The nodes keep writing the
formats of the cluster's feature level, so each node can go back to its former release. Finalizing
raises the level, which enables the new features and ends the way back.

  # Show which nodes are upgraded
  foci upgrade status
  # Enable the features of the new release
  foci upgrade finalize`,
		Args: command.UsageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(upgradeStatus(a), upgradeFinalize(a))
	return c
}

func upgradeStatus(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's feature level and the release of each node",
		Long: `Show the cluster's feature level, the features that finalizing would add, and the highest level that
each node supports. Run the command with the binary of the newest release.

  # Check whether the upgrade can be finalized
  foci upgrade status`,
		Args: command.UsageArgs(cobra.NoArgs),
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			s, err := cl.Admin().UpgradeStatus(ctx)
			if err != nil {
				return err
			}
			return a.Print(s, func() error { return printUpgrade(a, s) })
		})
	}
	r.Add(a, c)
	return c
}

func printUpgrade(a *command.App, s *client.UpgradeStatus) error {
	var rows [][]string
	for _, n := range s.Nodes {
		if n.Error != "" {
			rows = append(rows, []string{n.Name, "-", "no response"})
		} else {
			rows = append(rows, []string{n.Name, n.Build, fmt.Sprint("level ", n.Supports)})
		}
	}
	err := errors.Join(a.Table("NODE VERSION SUPPORTS", rows), printLevel(a, s.Current))
	for _, l := range s.Pending {
		err = errors.Join(err, a.Line("level %d adds %s", l.Level, l.Adds))
	}
	next := "there is nothing to finalize"
	switch {
	case s.ClientIsOlder:
		next = errOlderCommand.Msg + "; " + errOlderCommand.Fix
	case slices.ContainsFunc(s.Nodes, func(n client.UpgradeNode) bool { return n.Error == "" && n.Supports < s.Current.Level }):
		next = "a node does not support the cluster's level; upgrade that node to " + s.Current.Release + " or later"
	case s.Ready:
		next = "all nodes are ready; finish with: foci upgrade finalize"
	case len(s.Pending) > 0:
		next = "upgrade or start the remaining nodes before you finalize"
	}
	return errors.Join(err, a.Line("%s", next))
}

func printLevel(a *command.App, l client.FeatureLevel) error {
	return a.Line("the cluster has feature level %d, so its nodes can run %s or later", l.Level, l.Release)
}

var errOlderCommand = &foci.Error{Kind: foci.Invalid, Msg: "a node runs a newer release than this command", Fix: "use the binary of that release"}

func upgradeFinalize(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "finalize",
		Short: "Enable the features of this release, which cannot be undone",
		Long: `Raise the cluster to the newest feature level. Afterwards, no node can go back to a release that lacks
that level. Clients, gateways and mounts of 0.4.0 and later keep working.

This command needs an administrator credential, and changes nothing unless every node responds and
is upgraded. On a terminal, it asks for confirmation. It is safe to repeat.

Finalizing does not turn on automatic healing. Run foci healing on afterwards.

  # Finish an upgrade
  foci upgrade finalize
  # Finish it although node n3 is lost
  foci upgrade finalize --skip n3`,
		Args: command.UsageArgs(cobra.NoArgs),
	}
	o := client.FinalizeOptions{Why: "foci upgrade finalize"}
	c.Flags().StringSliceVar(&o.Skip, "skip", nil, "`NAME` of a node that need not respond; upgrade it before you start it again")
	yes := c.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			s, err := cl.Admin().UpgradeStatus(ctx)
			switch {
			case err != nil:
				return err
			case s.ClientIsOlder:
				return errOlderCommand
			case len(s.Pending) > 0 && !*yes && a.Interactive():
				if err := a.Confirm(ctx, "after finalizing, no node can go back to a release before "+s.Pending[len(s.Pending)-1].Release); err != nil {
					return err
				}
			}
			if err := cl.Admin().FinalizeUpgrade(ctx, o); err != nil {
				return err
			}
			if !cl.Admin().HealingPolicy().Enabled {
				defer a.Message("automatic healing is off; to rebuild failed disks and nodes without a command, run foci healing on")
			}
			level := cl.Admin().FeatureLevel()
			return a.Print(level, func() error { return printLevel(a, level) })
		})
	}
	r.Add(a, c)
	return c
}
