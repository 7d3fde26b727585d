package clustercmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/topology"
)

func nodeCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "node",
		Short: "List, add, drain and remove nodes",
		Long: `A node joins the cluster when you start it with foci serve --seed. It stores no objects until you
add it to the layout with foci node add.

  # Show the state of each node
  foci node ls
  # Add a running node with its disks
  foci node add 10.0.0.20 --name d
  # Move all objects off node d
  foci node drain d
  # Remove node d, and wait until it has left the layout
  foci node remove d --wait
  # Check whether the cluster can spare node d during a reboot
  foci node can-stop d`,
	}, nodeList(a), nodeAdd(a), nodeDrain(a), nodeRemove(a), nodeCanStop(a), bucketcmd.NodeCertificateCommand(a))
}

func nodeAdd(a *command.App) *cobra.Command {
	var name string
	var dirs dirsFlag
	var hasNoDisk bool
	var flags diskFlags
	c := layoutChangeCommand(a, &cobra.Command{
		Use:   "add ADDRESS|ID",
		Short: "Add a running node to the layout",
		Long: `Add a running node. With automatic placement, each [[backend]] entry in the node's foci.toml becomes a
disk, unless you pass --dir or --no-disk. A node without such entries gets one disk inside its own
directory. With manual placement, the node stores nothing unless you pass --group.

If the cluster encrypts data, start the node with a copy of the master key file.

  # First start the node on its machine, with the cluster key and the address of any other node
  foci serve --cluster home --key cluster.key --dir /srv/foci --addr 10.0.0.20:1025:2-0 --seed 10.0.0.17:1025:2
  # Then add it from any machine
  foci node add 10.0.0.20 --name d --wait
  # Or name its disks
  foci node add 10.0.0.20 --name d --dir /disk1/foci --dir /disk2/foci
  # With manual placement, name a group
  foci node add 10.0.0.20 --name d --group 1 --wait`,
	}, func(ctx context.Context, cl *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error) {
		disk, err := flags.disk(l, "")
		if len(dirs) > 1 && (disk.Group != 0 || !l.Automatic) {
			dirs = dirs[len(dirs)-1:]
			a.Message("with manual placement, only the last --dir counts; add further disks with foci backend add")
		}
		switch isDescribed := dirs.String() != "" || disk != (topology.Disk{}); {
		case err != nil:
			return nil, err
		case hasNoDisk && isDescribed:
			return nil, command.Usagef("--no-disk excludes --dir, --limit, --group and --weight")
		case isDescribed && disk.Group == 0 && !l.Automatic:
			return nil, command.Usagef("--dir and --weight configure a backend: give its --group too")
		case len(dirs) > 1 && slices.Contains(dirs, ""):
			return nil, command.Usagef("one --dir is empty: give each disk a directory")
		case hasNoDisk:
			dirs = nil
		case len(dirs) == 0:
			dirs = []string{""}
		}
		var disks []topology.Disk
		for _, disk.Dir = range dirs {
			disks = append(disks, disk)
		}
		return topology.AddNode(ctx, cl, l, args[0], name, disks...)
	})
	f := c.Flags()
	f.StringVar(&name, "name", "", "name of the node (default: node- followed by the start of its ID)")
	f.Var(&dirs, "dir", "directory of a disk on the node; it must be empty or not exist; without --group, repeat the flag for several disks")
	f.BoolVar(&hasNoDisk, "no-disk", false, "add the node without a disk")
	flags.add(c)
	return c
}

// dirsFlag collects the values of a repeated flag. It keeps the type and the default that the flag had in earlier
// releases, where it took one value.
type dirsFlag []string

// String returns the directories.
func (d *dirsFlag) String() string { return strings.Join(*d, ", ") }

// Set adds a directory.
func (d *dirsFlag) Set(dir string) error {
	*d = append(*d, dir)
	return nil
}

// Type names the flag's value in help texts.
func (*dirsFlag) Type() string { return "string" }

func nodeDrain(a *command.App) *cobra.Command {
	return layoutChangeCommand(a, &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all objects off a node, but keep it in the layout",
		Long: `Move all of a node's objects to other nodes and remove its backends. The node stays in the layout.
With manual placement, each of the node's groups must have a backend on another node; add one with
foci backend add if necessary.

  # Preview what would move
  foci node drain d --dry-run
  # Drain the node without a prompt, and wait until it is empty
  foci node drain d --yes --wait`,
	}, func(_ context.Context, _ *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error) {
		return topology.DrainNode(l, args[0])
	})
}

func nodeRemove(a *command.App) *cobra.Command {
	lost := false
	c := layoutChangeCommand(a, &cobra.Command{
		Use:   "remove NODE...",
		Short: "Move all objects off a node, then remove it from the layout",
		Long: `Move all of a node's objects to other nodes, and remove the node. You can stop the node once foci layout
show stops listing it. With manual placement, each of the node's groups needs a backend on another node.

If the node is permanently down, the objects are copied from the other replicas. If most replicas are
lost, add replacement nodes without --wait. Then name all lost nodes, and pass --accept-loss. The
cluster continues with the remaining data, which may lack the latest writes. Never start the removed
nodes again.

  # Preview what would move
  foci node remove d --dry-run
  # Remove the node without a prompt, and wait until it is gone
  foci node remove d --yes --wait
  # Continue without two nodes whose machines were destroyed
  foci node remove b c --accept-loss --wait`,
	}, func(_ context.Context, _ *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error) {
		return topology.RemoveNodes(l, args, lost)
	})
	c.Flags().BoolVar(&lost, "accept-loss", false, "declare the nodes permanently lost, with the writes that only they have")
	return c
}
