package cli

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

func layoutCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "layout",
		Short: "Inspect, export or recover the cluster layout",
		Long: `The layout lists the cluster's nodes and backends, and determines which backend stores which
objects. Use foci backend and foci node to change the layout while the cluster runs.

  # Show the layout and the moves in progress
  foci layout show
  # List recent changes
  foci layout history
  # Save a copy of the layout
  foci layout export > layout.json
  # Preview a recovery after most keepers were lost
  foci layout recover --dry-run`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(layoutShow(a), layoutHistory(a), layoutExport(a), layoutRecover(a))
	return c
}

func layoutShow(a *app) *cobra.Command {
	return a.clusterQueryCommand(&cobra.Command{
		Use:   "show",
		Short: "Show the keepers, nodes, backends and moves in progress",
		Long: `Show the keepers, the nodes, the backends with their share of their group, and the moves in
progress. Keepers are the nodes that agree on layout changes by majority.

A backend that takes over objects passes through two states. While it is copying, the previous
owners still own the objects. While it is merging, it owns the objects, but does not count toward a
quorum until it has all of them.

  # Print tables
  foci layout show
  # Print the layout as JSON
  foci layout show --json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := cl.Layout(ctx)
		if err != nil {
			return err
		}
		addDirectories(ctx, cl, l)
		return a.print(l, func() error { return a.showLayout(l) })
	})
}

// directoryTimeout bounds how long layout show waits for nodes to report their directories.
const directoryTimeout = 2 * time.Second

// addDirectories fills in each backend directory that the layout omits, by asking the backend's
// node.
func addDirectories(ctx context.Context, cl *client.Client, l *client.LayoutStatus) {
	awaited := map[foci.NodeID]bool{}
	for _, b := range l.Backends {
		if b.Dir == "" {
			awaited[b.Node] = true
		}
	}
	if len(awaited) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	for n := range cl.NodeStates(ctx) {
		for i := range l.Backends {
			b := &l.Backends[i]
			if report := topology.BackendStatusOf(b, l, []client.NodeStatus{n}).Report; report != nil && b.Dir == "" {
				b.Dir = report.Dir
			}
		}
		if delete(awaited, n.ID); len(awaited) == 0 {
			return
		}
	}
}

func layoutExport(a *app) *cobra.Command {
	return a.clusterQueryCommand(&cobra.Command{
		Use:   "export",
		Short: "Print the layout in the format of layout.json",
		Long: `Print the layout in the format of a node's layout.json. Use the output as a backup, or to restore
the file on a node that has lost it.

  # Save the layout to a file
  foci layout export > layout.json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := cl.Layout(ctx)
		if err != nil {
			return err
		}
		_, err = a.stdout.Write(l.Text)
		return err
	})
}

func (a *app) showLayout(l *client.LayoutStatus) error {
	if err := a.line("cluster %s, epoch %d, default groups %s", l.Cluster, l.Epoch, layout.GroupList(l.DefaultGroups)); err != nil {
		return err
	}
	if err := a.line(""); err != nil {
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
		}
		nodes = append(nodes, []string{n.Name, n.ID.Short(), state, strings.Join(n.Addrs, " ")})
	}
	if err := topology.CheckKeepers(l); err != nil {
		a.message("%v", err)
	}
	if err := a.tables(
		section{"KEEPER STATE", keepers}, section{"NODE ID STATE ADDRESSES", nodes},
		section{"BACKEND NODE GROUP WEIGHT SHARE DIRECTORY", backendRows(l)},
	); err != nil || len(l.Moves) == 0 {
		return err
	}
	if err := a.line(""); err != nil {
		return err
	}
	return a.moves(l.Moves)
}

// section is one of several tables in a command's output.
type section struct {
	header string
	rows   [][]string
}

// tables prints the sections that have rows, separated by empty lines.
func (a *app) tables(all ...section) error {
	for i, s := range all {
		if len(s.rows) == 0 {
			continue
		}
		if i > 0 {
			if err := a.line(""); err != nil {
				return err
			}
		}
		if err := a.table(s.header, s.rows); err != nil {
			return err
		}
	}
	return nil
}

func backendRows(l *client.LayoutStatus) (rows [][]string) {
	for _, b := range l.Backends {
		dir := cmp.Or(b.Dir, "unknown") // b.Dir is "" if the node did not respond.
		rows = append(rows, []string{b.ID.Short(), b.Name, strconv.Itoa(int(b.Group)), strconv.Itoa(int(b.Weight)), percent(b.Share), dir})
	}
	return rows
}

// moves prints the moves in progress, and the reason for each move that is blocked.
func (a *app) moves(moves []client.MoveReport) error {
	var rows [][]string
	for _, m := range moves {
		a.warnAboutMove(m.Node, &m)
		rows = append(rows, []string{m.Backend.Short(), m.Node, strconv.Itoa(int(m.Group)), topology.MoveState(&m), percent(m.Share), strconv.FormatInt(m.Objects, 10), orDash(m.Began)})
	}
	return a.table("TO NODE GROUP STATE SHARE OBJECTS SINCE", rows)
}

// warnAboutMove prints why a move is blocked, if it is.
func (a *app) warnAboutMove(node string, m *client.MoveReport) {
	if m.Why != "" {
		a.message("backend %s of node %s, group %d: the move is blocked: %s", m.Backend.Short(), node, m.Group, m.Why)
	}
}
