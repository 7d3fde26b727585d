package clustercmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/topology"
)

func maintenanceCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "maintenance",
		Short: "Suspend automatic healing during planned work",
		Long: `Suspend automatic healing for one node or for the whole cluster, so that planned work does not start a
rebuild. A maintenance expires by itself. It does not stop a node, and does not check that the cluster
can spare the node; use foci node can-stop for that. foci healing shows the remaining time.

  # Suspend healing for node n2 for four hours
  foci maintenance start n2 --for 4h
  # End all maintenance early
  foci maintenance end`,
	}, maintenanceStart(a), maintenanceEnd(a))
}

func maintenanceStart(a *command.App) *cobra.Command {
	var length time.Duration
	c := &cobra.Command{
		Use:   "start [NODE] --for DURATION",
		Short: "Suspend healing for a node or for the cluster",
		Long: `Suspend automatic healing for a node, or for the whole cluster if you name no node. To extend a
maintenance, repeat the command. This command needs an administrator credential.

The delays of healing keep running. If the node is still down when the maintenance expires, and its
delay has passed, healing starts at once.

  # Suspend healing for node n2 for four hours
  foci maintenance start n2 --for 4h
  # Suspend healing everywhere while a switch is replaced
  foci maintenance start --for 90m`,
		Args: command.UsageArgs(cobra.MaximumNArgs(1)),
	}
	command.DurationVar(c.Flags(), &length, "for", 0, "time after which the maintenance expires, at most 30 days")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		if length <= 0 {
			return command.Usagef("give the length of the maintenance with --for, such as --for 2h")
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			o, name, err := maintenanceOptions(ctx, cl, args)
			if err != nil {
				return err
			}
			if err := topology.StartMaintenance(ctx, cl, length, o); err != nil {
				return err
			}
			m := topology.Maintenance{Node: name, Remaining: length}
			return a.Print(m, func() error { return a.Line("%s is in maintenance for %v", maintenanceSubject(name), length) })
		})
	})
}

func maintenanceEnd(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "end [NODE]",
		Short: "End a maintenance before it expires",
		Long: `End the maintenance of a node. If you name no node, end the maintenance of the cluster and of every
node. The command prints the maintenance that remains, and succeeds even if there was nothing to end.
It needs an administrator credential.

  # End the maintenance of node n2
  foci maintenance end n2
  # End all maintenance
  foci maintenance end`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			o, _, err := maintenanceOptions(ctx, cl, args)
			if err != nil {
				return err
			}
			if err := topology.EndMaintenance(ctx, cl, o); err != nil {
				return err
			}
			s, err := topology.Healing(ctx, cl)
			if err != nil {
				return err
			}
			return a.Print(s, func() error {
				if len(s.Maintenance) == 0 {
					return a.Line("no maintenance is in effect")
				}
				return printMaintenance(a, s.Maintenance)
			})
		})
	})
}

// maintenanceOptions resolves the optional argument NODE. It also returns the node's name, which is empty for the cluster.
func maintenanceOptions(ctx context.Context, cl *client.Client, args []string) (o topology.MaintenanceOptions, name string, _ error) {
	o.Why = command.Invocation()
	if len(args) == 0 {
		return o, "", nil
	}
	l, err := topology.Layout(ctx, cl)
	if err != nil {
		return o, "", err
	}
	n, err := topology.FindNode(l, args[0])
	if err != nil {
		return o, "", err
	}
	o.Node = n.ID
	return o, n.Name, nil
}

// maintenanceSubject describes a node by its name, or the cluster if the name is empty.
func maintenanceSubject(node string) string {
	if node == "" {
		return "the cluster"
	}
	return "node " + node
}
