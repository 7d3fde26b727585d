package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func layoutCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "layout",
		Short: "Inspect or recover the cluster layout, or change the number of replicas",
		Long: `The layout lists the cluster's nodes and backends, and determines which backend stores which
objects. Use foci backend and foci node to change the layout while the cluster runs.

  # Show the layout and the moves in progress
  foci layout show
  # Preview the switch to automatic placement
  foci layout placement automatic --dry-run
  # Keep three replicas
  foci layout groups 1,2,3
  # List recent changes
  foci layout history
  # Save a copy of the layout
  foci layout export > layout.json
  # Preview a recovery after most keepers were lost
  foci layout recover --dry-run`,
	}
	c.AddCommand(layoutShow(a), layoutPlacement(a), layoutReplicas(a), layoutGroups(a), layoutErasure(a), layoutCompression(a))
	c.AddCommand(layoutSpread(a), layoutHistory(a), layoutExport(a), layoutRecover(a))
	return c
}

func layoutShow(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "show",
		Short: "Show the keepers, nodes, backends and moves in progress",
		Long: `Show the keepers, the nodes, the backends with their share of their group, and the moves in
progress. Keepers are the nodes that agree on layout changes by majority.

A backend that takes over objects passes through two states. While it is copying, the previous
owners still own the objects. While it is merging, it owns the objects, but does not count toward a
quorum until it has all of them.

The column HEALING appears while automatic healing is working on a backend; see foci help healing.

  # Print tables
  foci layout show
  # Print the layout as JSON
  foci layout show --json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := topology.Layout(ctx, cl)
		if err != nil {
			return err
		}
		addDirectories(ctx, cl, l)
		return a.Print(l, func() error {
			err := showLayout(a, l)
			if l.DefaultErasure != nil {
				err = cmp.Or(err, a.Line(""), printDefaultErasure(a, l.DefaultErasure, l.Automatic))
			}
			if l.DefaultCompression != "" {
				err = cmp.Or(err, a.Line(""), printDefaultCompression(a, l.DefaultCompression))
			}
			for _, c := range l.Changes() {
				err = cmp.Or(err, a.Line(""), bucketcmd.PrintGroupChange(a, &c))
			}
			return err
		})
	})
}

// directoryTimeout bounds how long layout show waits for nodes to report their directories.
const directoryTimeout = 2 * time.Second

// addDirectories fills in each backend directory that the layout omits, by asking the backend's
// node.
func addDirectories(ctx context.Context, cl *client.Client, l *topology.LayoutStatus) {
	awaited := map[foci.NodeID]bool{}
	for _, b := range l.AllBackends() {
		if b.Dir == "" {
			awaited[b.Node] = true
		}
	}
	if len(awaited) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	for n := range peer.NodeStates(ctx, cl) {
		for i := range l.Backends {
			b := &l.Backends[i]
			if report := topology.BackendStatusOf(b, l, []peer.NodeStatus{n}).Report; report != nil && b.Dir == "" {
				b.Dir = report.Dir
			}
		}
		for i := range l.Vacant {
			l.Vacant[i].Dir = topology.BackendStatusOf(&l.Vacant[i], l, []peer.NodeStatus{n}).Dir
		}
		if delete(awaited, n.ID); len(awaited) == 0 {
			return
		}
	}
}

func layoutExport(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "export",
		Short: "Print the layout in the format of layout.json",
		Long: `Print the layout in the format of a node's layout.json. Use the output as a backup, or to restore
the file on a node that has lost it.

  # Save the layout to a file
  foci layout export > layout.json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := topology.Layout(ctx, cl)
		if err != nil {
			return err
		}
		_, err = a.Stdout.Write(l.Text)
		return err
	})
}

func showLayout(a *command.App, l *topology.LayoutStatus) error {
	defaults := "default groups " + layout.GroupList(l.DefaultGroups)
	if l.Automatic {
		defaults = "automatic placement, " + display.Plural(len(l.DefaultGroups), "replica") + " by default"
	}
	if err := a.Line("cluster %s, epoch %d, %s", l.Cluster, l.Epoch, defaults); err != nil {
		return err
	}
	if err := a.Line(""); err != nil {
		return err
	}
	var keepers, nodes [][]string
	for _, k := range l.Keepers {
		keepers = append(keepers, []string{k.Name, topology.KeeperState(&k)})
	}
	for _, n := range l.Nodes {
		state := "in the layout"
		if n.Leaving {
			state = "leaving"
		} else if n.Maintenance {
			state = "in maintenance"
		}
		nodes = append(nodes, []string{n.Name, n.ID.Short(), state, strings.Join(n.Addrs, " ")})
	}
	if err := topology.CheckKeepers(l); err != nil {
		a.Message("%v", err)
	}
	if err := a.Tables(
		command.Section{Header: "KEEPER STATE", Rows: keepers},
		command.Section{Header: "NODE ID STATE ADDRESSES", Rows: nodes},
		backendTable(l),
	); err != nil || len(l.Moves) == 0 {
		return err
	}
	if err := a.Line(""); err != nil {
		return err
	}
	moves, disks := slices.Clone(l.Moves), topology.DiskIDs(l)
	for i := range moves {
		moves[i].Backend = disks[moves[i].Backend]
	}
	return printMoves(a, moves)
}

func backendTable(l *topology.LayoutStatus) command.Section {
	header, cells := backendColumns(l)
	all, table := l.Disks(), command.Section{Header: header + " DIRECTORY"}
	isHealing := slices.ContainsFunc(all, func(b topology.LayoutBackend) bool { return b.Healing != "" || b.Leaving })
	if isHealing {
		table.Header += " HEALING"
	}
	for _, b := range all {
		dir := cmp.Or(b.Dir, "unknown") // b.Dir is "" if the node did not respond.
		row := append(cells(&b), dir)
		if b.Leaving {
			row = append(row, "leaving")
		} else if isHealing {
			row = append(row, cmp.Or(b.Healing, "-"))
		}
		table.Rows = append(table.Rows, row)
	}
	return table
}

// printMoves prints the moves in progress, and the reason for each move that is blocked.
func printMoves(a *command.App, moves []report.MoveReport) error {
	var rows [][]string
	for _, m := range moves {
		warnAboutMove(a, m.Node, &m)
		rows = append(rows, []string{m.Backend.Short(), m.Node, strconv.Itoa(int(m.Group)), topology.MoveState(&m), percent(m.Share), strconv.FormatInt(m.Objects, 10), orDash(m.Began)})
	}
	return a.Table("TO NODE GROUP STATE SHARE OBJECTS SINCE", rows)
}

// warnAboutMove prints why a move is blocked, if it is.
func warnAboutMove(a *command.App, node string, m *report.MoveReport) {
	if m.Why != "" {
		a.Message("backend %s of node %s, group %d: the move is blocked: %s", m.Backend.Short(), node, m.Group, m.Why)
	}
}
