package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func backendCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:     "backend",
		Aliases: []string{"disk"},
		Short:   "Add, remove and resize the disks that store objects (also: foci disk)",
		Long: `A backend is one directory on one disk of a node. With automatic placement, Foci fills the disks
according to their sizes. With manual placement, each backend belongs to a group and stores a share
of that group's objects, in proportion to its weight. To name a disk or backend, give any unique
prefix of its ID.

  # List the backends
  foci backend ls
  # Add a disk on node n2, and wait until its data has arrived
  foci backend add n2 --dir /disk2/foci --wait
  # Preview the removal of a backend
  foci backend remove 3f1c --dry-run`,
	}, backendList(a), backendAdd(a), backendRemove(a), backendLimit(a), backendWeight(a), backendIDs(a), backendCancel(a), backendLost(a), backendRefill(a))
}

func backendList(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "ls",
		Short: "List the backends with their state and usage",
		Long: `List the backends in the layout, with each backend's state, its share of its group, and the number
of objects and bytes that it stores. With automatic placement, each row describes a disk, and the
share is the disk's part of all automatically placed replicas and shards.

  # Print a table
  foci backend ls
  # Print one JSON object per backend
  foci backend ls --json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := topology.Layout(ctx, cl)
		if err != nil {
			return err
		}
		nodes, err := peer.Nodes(ctx, cl)
		if err != nil {
			return err
		}
		var rows [][]string
		var indexes []string
		header, cells := backendColumns(l)
		for _, s := range topology.DisksOf(l, nodes) {
			if s.Group == 0 {
				s.Share = shareOfDisk(l, s.ID)
			}
			if a.PrintItem(s) {
				continue
			}
			objects, bytes, dir := "-", "-", "-"
			if r := s.Report; r != nil {
				objects, bytes, dir = strconv.FormatUint(r.Objects, 10), settings.Size(r.Bytes).String(), r.Dir
			} else if s.State == topology.BackendVacant && s.Dir != "" {
				dir = s.Dir
			}
			state := stateText(s.State, s.Report)
			if s.Leaving {
				state += ", leaving"
			}
			rows = append(rows, append(cells(&s.LayoutBackend), state, objects, bytes, dir))
			indexes = append(indexes, indexText(s.Report))
		}
		header += " STATE OBJECTS BYTES DIRECTORY"
		if slices.ContainsFunc(indexes, func(dir string) bool { return dir != "-" }) {
			header += " INDEX"
			for i := range rows {
				rows[i] = append(rows[i], indexes[i])
			}
		}
		return a.Table(header, rows)
	})
}

// stateText adds the progress to the state of a backend that is being opened. The report may be nil.
func stateText(state string, r *report.BackendReport) string {
	if r == nil || r.Opening == "" || r.Hung {
		return state
	}
	return "opening " + percent(r.OpenPart)
}

// indexText returns the directory of an index on another device, or "-". The report may be nil.
func indexText(r *report.BackendReport) string {
	if r == nil || r.IndexDir == "" {
		return "-"
	}
	return r.IndexDir
}

func backendAdd(a *command.App) *cobra.Command {
	var dir string
	var flags diskFlags
	c := layoutChangeCommand(a, &cobra.Command{
		Use:   "add NODE",
		Short: "Add a backend to a running node",
		Long: `Add a backend to a running node. With automatic placement, Foci moves a share of the data to the new
disk. With manual placement, --group is required, and the backend takes over a share of that group.

Without --dir, the backend uses an unused [[backend]] entry in the node's foci.toml. If that file
has no [[backend]] entries, the backend is created inside the node's directory.

  # Add a disk on node n2, and use at most 2 TB of it
  foci backend add n2 --dir /disk2/foci --limit 2TB
  # With manual placement, add a disk to group 2
  foci backend add n2 --group 2 --dir /disk2/foci
  # Give the disk twice the default weight, and wait until its data has arrived
  foci backend add n2 --group 2 --dir /disk2/foci --weight 200 --wait`,
	}, func(_ context.Context, _ *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error) {
		disk, err := flags.disk(l, dir)
		if err != nil {
			return nil, err
		}
		if disk.Group == 0 && !l.Automatic {
			return nil, command.Usagef("--group is missing: give the group that the backend joins; run foci layout show to list the groups")
		}
		return topology.AddBackend(l, args[0], disk)
	})
	c.Flags().StringVar(&dir, "dir", "", "directory of the backend on the node; it must be empty or not exist")
	flags.add(c)
	return c
}

// weightFlag is the weight of a backend as a flag. Zero means that the flag was not given.
type weightFlag uint32

// String returns the weight, or "" if none was given.
func (w *weightFlag) String() string {
	if *w == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(*w), 10)
}

// Set parses a weight.
func (w *weightFlag) Set(s string) error {
	n, err := topology.ParseWeight(s)
	if err == nil {
		*w = weightFlag(n)
	}
	return err
}

// Type names the flag's value in help texts.
func (*weightFlag) Type() string { return "weight" }

// changeBackend turns c into a layout change command for the backend named by its first argument.
// fillRequest fills in the request and receives the remaining arguments.
func changeBackend(a *command.App, c *cobra.Command, fillRequest func(b *topology.LayoutBackend, q *topology.Request, args []string) error) *cobra.Command {
	return layoutChangeCommand(a, c, func(_ context.Context, _ *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error) {
		b, err := topology.FindBackend(l, args[0])
		if err != nil {
			return nil, err
		}
		q := new(topology.Request)
		return q, fillRequest(b, q, args[1:])
	})
}

func backendRemove(a *command.App) *cobra.Command {
	return layoutChangeCommand(a, &cobra.Command{
		Use:   "remove ID",
		Short: "Move a backend's objects to other disks, then remove it",
		Long: `Move a backend's objects to the other backends of its group, then remove the backend. If its disk
has failed, the objects are copied from the other groups. You can delete the backend's directory
once foci layout show stops listing it.

With automatic placement, any other disk can receive the objects. The command is refused if the
remaining disks are too few for a bucket, or have too little room.

  # Preview what would move
  foci backend remove 3f1c --dry-run
  # Remove the backend without a prompt, and wait until it is gone
  foci backend remove 3f1c --yes --wait`,
	}, func(_ context.Context, _ *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error) {
		return topology.RemoveBackend(l, args[0])
	})
}

func backendWeight(a *command.App) *cobra.Command {
	return changeBackend(a, &cobra.Command{
		Use:   "weight ID WEIGHT",
		Short: "Change a backend's share of its group",
		Long: `Change the weight of a backend. Each backend stores a share of its group's objects in proportion to
its weight.

  # Set half the default weight, and wait until the objects have moved
  foci backend weight 3f1c 50 --wait`,
	}, func(b *topology.LayoutBackend, q *topology.Request, args []string) error {
		var w weightFlag
		if err := w.Set(args[0]); err != nil {
			return command.Usagef("weight %.80q: %w; to remove a backend, use foci backend remove", args[0], err)
		}
		q.Weights = map[foci.BackendID]uint32{b.ID: uint32(w)}
		return nil
	})
}

func backendIDs(a *command.App) *cobra.Command {
	return changeBackend(a, &cobra.Command{
		Use:   "ids ID",
		Short: "Move a backend to new random positions on the ring",
		Long: `Give a backend new random IDs. The IDs are the backend's positions on the ring, which determine
which of its group's objects it stores. Use this command when several large or popular objects
happen to be on one disk. The backend's share stays the same.

  # Preview what would move
  foci backend ids 3f1c --dry-run`,
	}, func(b *topology.LayoutBackend, q *topology.Request, _ []string) error {
		q.Redraw = []foci.BackendID{b.ID}
		return nil
	})
}

func backendCancel(a *command.App) *cobra.Command {
	return changeBackend(a, &cobra.Command{
		Use:   "cancel ID",
		Short: "Cancel the removal of a disk, or a move that is still copying",
		Long: `Cancel the move to a backend, together with the other moves that the same change started in its group.
The previous owners keep the objects, and a newly added backend is removed again. Only moves in the
state copying can be canceled.

With automatic placement, name a disk that is leaving to cancel its removal. If its node is being
removed, the node stays too.

  # Cancel the move to backend 3f1c
  foci backend cancel 3f1c`,
	}, func(b *topology.LayoutBackend, q *topology.Request, _ []string) error {
		q.Cancel = b.ID
		return nil
	})
}

func backendLost(a *command.App) *cobra.Command {
	return changeBackend(a, &cobra.Command{
		Use:   "lost ID",
		Short: "Declare a backend permanently lost, so that moves stop waiting for it",
		Long: `Declare that a backend will never return. First run foci backend remove or foci node remove. The other
backends then stop waiting for the lost backend, and copy its objects from the other replicas. Objects
that have no other replica are lost.

Do not use this command on a backend that is only cut off by a network partition. Clients on that side
could keep writing to the backend, and those writes would be lost.

If too few of the other replicas respond, use foci node remove --accept-loss.

  # Start the takeover
  foci backend remove 3f1c --yes
  # Preview the effect
  foci backend lost 3f1c --dry-run
  # Declare the backend lost, and wait until the takeover has finished
  foci backend lost 3f1c --yes --wait`,
	}, func(b *topology.LayoutBackend, q *topology.Request, _ []string) error {
		q.GiveUp = b.ID
		q.Warning = fmt.Sprintf("this declares backend %s of node %s permanently lost", b.ID.Short(), b.Name)
		only := fmt.Sprintf("stored only in group %d", b.Group)
		if !b.Disk.IsZero() {
			only = "with one replica"
		}
		a.Message("Objects that only backend %s has will be lost: these are the objects not yet copied, in buckets %s.", b.ID.Short(), only)
		return nil
	})
}

func backendRefill(a *command.App) *cobra.Command {
	var accept, merge bool
	c := changeBackend(a, &cobra.Command{
		Use:   "refill ID",
		Short: "Rebuild a backend from the other groups after its disk was replaced or damaged",
		Long: `Copy a lost backend's objects from the other replicas. Mount an empty disk at the old path, and run this
command. The node keeps running. If healing has already started the refill, the command waits for it.

Damaged or outdated files move into the subdirectory damaged-TIME. Delete that subdirectory after the
refill, unless you passed --accept-loss. If healing has already rebuilt the disk's data elsewhere, the
command erases the disk.

Use --merge only if an outdated disk has the only copy of some data, because a failed write can then
replace newer content.

  # Preview what would be copied
  foci backend refill 3f1c --dry-run
  # Refill the backend without a prompt, and wait until it is complete
  foci backend refill 3f1c --yes --wait`,
	}, func(b *topology.LayoutBackend, q *topology.Request, _ []string) error {
		q.Refill, q.AcceptLoss, q.Merge = b.ID, accept, merge
		q.Warning = fmt.Sprintf("this abandons the previous directory of backend %s of node %s", b.ID.Short(), b.Name)
		if b.Healing == topology.BackendVacant {
			q.Warning += ", and erases any old data on its disk"
		}
		if merge {
			q.Warning += ", and lets the failed writes on the outdated disk take effect"
		}
		if accept {
			q.Warning += ", and accepts the loss of objects that no other group has, or that have too few shards"
		}
		return nil
	})
	c.Flags().BoolVar(&accept, "accept-loss", false, "accept the loss of objects that no other group has")
	c.Flags().BoolVar(&merge, "merge", false, "keep the records of an outdated disk that a finished refill has replaced")
	return c
}
