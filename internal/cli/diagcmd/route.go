package diagcmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// routeFlags choose what foci route shows.
type routeFlags struct {
	table int    // -1 selects all tables
	class string // empty selects all classes
	key   string // key selects an object whose owners are shown instead of all nodes.
}

func routeCommand(a *command.App) *cobra.Command {
	f := routeFlags{table: -1}
	c := a.QueryCommand(&cobra.Command{
		Use:   "route",
		Short: "Show the network paths to each node and the path that each class uses",
		Long: `Show the addresses and route tables of every member that this client knows. Addresses with the same
table number can reach one another.

  TOLD-BY  the node that reported the address, or - if it came from the layout
  USED     * for a path that this client maintains, or "relay n2" for a path through n2
  RTT      round-trip time of pings
  LOSS     percentage of pings that got a late response or none

A second table shows which route table each traffic class uses for each node, and why. With --key, the
command lists the nodes that store an object, in the order in which this client contacts them.

  # Show all paths
  foci route
  # Show only route table 0 and the class bulk
  foci route --table 0 --class bulk
  # Show how an object is reached when table 2 is preferred
  foci route --key docs/hello.txt --tables 2,0`,
	}, func(ctx context.Context, cl *client.Client) error { return showRoute(ctx, a, cl, &f) })
	c.Flags().IntVar(&f.table, "table", f.table, "show only this route table; -1 shows all")
	c.Flags().StringVar(&f.class, "class", "", "show only this class: state, reg, bulk or recovery (default: all classes, or reg with --key)")
	c.Flags().StringVar(&f.key, "key", "", "show the paths to the owners of this object, bucket/key")
	return c
}

func showRoute(ctx context.Context, a *command.App, cl *client.Client, f *routeFlags) error {
	if f.table < -1 || f.table >= foci.MaxTable {
		return command.Usagef("--table %d: want 0 to %d", f.table, foci.MaxTable-1)
	}
	class := foci.Reg
	if f.class != "" {
		if err := class.UnmarshalText([]byte(f.class)); err != nil || class == foci.Ping {
			return command.Usagef("--class %.20q: want state, reg, bulk or recovery", f.class)
		}
	}
	if f.key == "" {
		peer.Measure(ctx, cl)
		return printRoutes(a, peer.Routes(cl), f, class)
	}
	name, err := command.ParseName(f.key)
	if err != nil {
		return err
	}
	peer.Measure(ctx, cl)
	owners, err := peer.Owners(cl, name, class)
	if err != nil {
		return err
	}
	return printOwners(a, owners)
}

// printOwners prints the paths to the owners of an object.
func printOwners(a *command.App, owners []peer.OwnerPath) error {
	var rows [][]string
	for _, o := range owners {
		if a.PrintItem(o) {
			continue
		}
		path, table := o.Path, fmt.Sprint(o.Table)
		switch o.Path {
		case "relay":
			path += " " + o.Relay
		case "none":
			table = "-"
		}
		rows = append(rows, []string{strconv.Itoa(int(o.Group)), o.Node, path, o.Class.String(), table, o.Why})
	}
	return a.Table("GROUP NODE PATH CLASS TABLE WHY", rows)
}

// printRoutes prints the nodes with the paths to them, and the table of each class.
func printRoutes(a *command.App, routes []peer.Route, f *routeFlags, class foci.Class) error {
	var paths, classes [][]string
	for i := range routes {
		r := &routes[i]
		r.Addrs = filtered(r.Addrs, func(addr peer.RouteAddr) bool { return f.table < 0 || int(addr.Table) == f.table })
		r.Tables = filtered(r.Tables, func(t report.TableStatus) bool { return f.table < 0 || int(t.Table) == f.table })
		r.Classes = filtered(r.Classes, func(c report.ClassTable) bool {
			return (f.table < 0 || int(c.Table) == f.table) && (f.class == "" || c.Class == class)
		})
		if a.PrintItem(r) {
			continue
		}
		paths, classes = append(paths, pathRows(r)...), append(classes, classRows(r)...)
	}
	return a.Tables(
		command.Section{Header: "NODE ID ROLE TABLE ADDRESS TOLD-BY USED STATE RTT LOSS", Rows: paths},
		command.Section{Header: "NODE TABLE CLASSES WHY", Rows: classes},
	)
}

// filtered returns a new slice with the elements for which keep returns true.
func filtered[T any](all []T, keep func(T) bool) []T {
	kept := all[:0:0]
	for _, v := range all {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// pathRows returns a table row for each address of a node.
func pathRows(r *peer.Route) (rows [][]string) {
	told := r.ToldBy
	if told == "" {
		told = "-"
	}
	for _, addr := range r.Addrs {
		used := "-"
		switch {
		case addr.Used:
			used = "*"
		case r.Via != "":
			used = "relay " + r.Via
		}
		rows = append(rows, append(
			[]string{r.Name, r.ID.Short(), r.Role.String(), fmt.Sprint(addr.Table), addr.Addr, told, used}, health(r.Tables, addr.Table)...,
		))
	}
	return rows
}

// health returns the STATE, RTT and LOSS cells for the path through one route table.
func health(tables []report.TableStatus, table foci.Table) []string {
	for i := range tables {
		t := &tables[i]
		if t.Table != table {
			continue
		}
		rtt, loss := "-", "-"
		if t.RTT > 0 {
			rtt = t.RTT.Round(10 * time.Microsecond).String()
		}
		if t.RTT > 0 || t.Loss > 0 {
			loss = fmt.Sprintf("%.0f%%", 100*t.Loss)
		}
		return []string{t.State, rtt, loss}
	}
	return []string{"-", "-", "-"}
}

// classRows returns table rows that show which route table each class uses for a node. Adjacent
// classes with the same table and reason share a row.
func classRows(r *peer.Route) (rows [][]string) {
	for i, c := range r.Classes {
		if last := len(rows) - 1; i > 0 && r.Classes[i-1].Table == c.Table && r.Classes[i-1].Why == c.Why {
			rows[last][2] = strings.Join([]string{rows[last][2], c.Class.String()}, ",")
			continue
		}
		rows = append(rows, []string{r.Name, fmt.Sprint(c.Table), c.Class.String(), c.Why})
	}
	return rows
}
