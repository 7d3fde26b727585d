package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/topology"
)

func nodeCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "node",
		Short: "List, add, drain and remove nodes",
		Long: `A node joins the cluster when you start it with foci serve --seed. It stores no objects until you
add it to the layout with foci node add.

  # Show the state of each node
  foci node ls
  # Add a running node, with a backend in group 1
  foci node add 10.0.0.20 --name d --group 1
  # Move all objects off node d
  foci node drain d
  # Remove node d, and wait until it has left the layout
  foci node remove d --wait
  # Check whether the cluster can spare node d during a reboot
  foci node can-stop d`,
		Args: command.UsageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(nodeList(a), nodeAdd(a), nodeDrain(a), nodeRemove(a), nodeCanStop(a), bucketcmd.NodeCertificateCommand(a))
	return c
}

func nodeAdd(a *command.App) *cobra.Command {
	name, dir, group, weight := "", "", uint32(0), weightFlag(0)
	c := layoutChangeCommand(a, &cobra.Command{
		Use:   "add ADDRESS|ID",
		Short: "Add a running node to the layout",
		Long: `Add a running node to the layout. With --group, the node also gets a backend, which takes over a
share of that group. Without --group, the node stores nothing until you run foci backend add.

If the cluster encrypts data, start the node with a copy of the master key file (--master-key-file).
The command refuses a node that lacks a key in use.

  # First start the node on its machine, with the cluster key and the address of any other node
  foci serve --cluster home --key cluster.key --dir /srv/foci --addr 10.0.0.20:1025:2-0 --seed 10.0.0.17:1025:2
  # Then add it from any machine
  foci node add 10.0.0.20 --name d --group 1 --wait`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
	}, func(ctx context.Context, cl *client.Client, l *client.LayoutStatus, args []string) (*topology.Request, error) {
		if group == 0 && (dir != "" || weight != 0) {
			return nil, command.Usagef("--dir and --weight configure a backend: give its --group too")
		}
		return topology.AddNode(ctx, cl, l, args[0], name, topology.Disk{Group: foci.Group(group), Dir: dir, Weight: uint32(weight)})
	})
	f := c.Flags()
	f.StringVar(&name, "name", "", "name of the node (default: node- followed by the start of its ID)")
	f.Uint32Var(&group, "group", 0, "also add a backend in this group")
	f.StringVar(&dir, "dir", "", "directory of the backend on the node; it must be empty or not exist")
	f.Var(&weight, "weight", weightHelp)
	return c
}

func nodeDrain(a *command.App) *cobra.Command {
	return layoutChangeCommand(a, &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all objects off a node, but keep it in the layout",
		Long: `Move all of a node's objects to other nodes and remove its backends. The node stays in the layout.
Each of the node's groups must have a backend on another node; add one with foci backend add if
necessary.

  # Preview what would move
  foci node drain d --dry-run
  # Drain the node without a prompt, and wait until it is empty
  foci node drain d --yes --wait`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
	}, func(_ context.Context, _ *client.Client, l *client.LayoutStatus, args []string) (*topology.Request, error) {
		return topology.DrainNode(l, args[0])
	})
}

func nodeRemove(a *command.App) *cobra.Command {
	lost := false
	c := layoutChangeCommand(a, &cobra.Command{
		Use:   "remove NODE...",
		Short: "Move all objects off a node, then remove it from the layout",
		Long: `Move all of a node's objects to other nodes, then remove the node from the layout. If the node is
permanently down, the objects are copied from the other groups. Each of the node's groups must have
a backend on another node; add one with foci backend add if necessary. To replace a node that has
several groups, give the new node a backend in each of these groups. You can stop the node once
foci layout show stops listing it.

If nodes of most groups are permanently lost, too few replicas remain to prove that a copy is
complete. Add their replacements without --wait, then name all lost nodes and pass --accept-loss.
The cluster continues with the data of the remaining nodes, which may lack the latest writes. Never
start the removed nodes again.

  # Preview what would move
  foci node remove d --dry-run
  # Remove the node without a prompt, and wait until it is gone
  foci node remove d --yes --wait
  # Continue without two nodes whose machines were destroyed
  foci node remove b c --accept-loss --wait`,
		Args: command.UsageArgs(cobra.MinimumNArgs(1)),
	}, func(_ context.Context, _ *client.Client, l *client.LayoutStatus, args []string) (*topology.Request, error) {
		return topology.RemoveNodes(l, args, lost)
	})
	c.Flags().BoolVar(&lost, "accept-loss", false, "declare the nodes permanently lost, with the writes that only they have")
	return c
}
