package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// routeFlags choose what foci route shows.
type routeFlags struct {
	table int    // -1: all
	class string // "": all
	key   string // "": no object
}

func routeCommand(a *app) *cobra.Command {
	f := routeFlags{table: -1}
	c := a.ask(&cobra.Command{
		Use:   "route",
		Short: "Show the paths to the nodes, and which of them each class takes",
		Long: `Show every member's addresses with their route tables, as far as this client knows them, and the health
of its path by each: the round trip of pings, and the share that was answered late or not at all. Addresses
with the same table number can reach one another. * marks the paths that this client keeps; a node that has
none is reached through another: "relay n2". TOLD-BY is the node that told the address (- = the layout).

Below is the table that each class takes to each node now, and why. A class takes the first of its tables that is
healthy. When a path fails it takes the next one, and returns when the path was healthy for 10 s. Classes bulk and recovery use equally good tables, as of
--tables 0+1,2, together.

With --key it shows the owners of an object in the order in which this client asks them, and the path to each:
direct, through a relay, or none.

  foci route
  foci route --table 0 --class bulk
  foci route --key docs/hello.txt --tables 2,0`,
	}, func(ctx context.Context, cl *client.Client) error { return a.route(ctx, cl, &f) })
	c.Flags().IntVar(&f.table, "table", f.table, "show addresses and paths of this table only; -1 = all")
	c.Flags().StringVar(&f.class, "class", "", "show the table of this class only: state, reg, bulk or recovery (default: all; with --key: reg)")
	c.Flags().StringVar(&f.key, "key", "", "show the paths to the owners of this object, bucket/key")
	return c
}

func (a *app) route(ctx context.Context, cl *client.Client, f *routeFlags) error {
	if f.table < -1 || f.table >= foci.MaxTable {
		return usagef("--table %d: want 0 to %d", f.table, foci.MaxTable-1)
	}
	class := foci.Reg
	if f.class != "" {
		if err := class.UnmarshalText([]byte(f.class)); err != nil || class == foci.Ping {
			return usagef("--class %.20q: want state, reg, bulk or recovery", f.class)
		}
	}
	if f.key == "" {
		cl.Measure(ctx)
		return a.routes(cl.Routes(), f, class)
	}
	name, err := parseName(f.key)
	if err != nil {
		return err
	}
	cl.Measure(ctx)
	owners, err := cl.Owners(name, class)
	if err != nil {
		return err
	}
	return a.owners(owners)
}

// owners prints the paths to the owners of an object.
func (a *app) owners(owners []client.OwnerPath) error {
	var rows [][]string
	for _, o := range owners {
		if a.json {
			if err := a.print(o, nil); err != nil {
				return err
			}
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
	if a.json {
		return nil
	}
	return a.table("GROUP NODE PATH CLASS TABLE WHY", rows)
}

// routes prints the nodes with the paths to them, and the table of each class.
func (a *app) routes(routes []client.Route, f *routeFlags, class foci.Class) error {
	var paths, classes [][]string
	for i := range routes {
		r := &routes[i]
		r.Addrs = only(r.Addrs, func(addr client.RouteAddr) bool { return f.table < 0 || int(addr.Table) == f.table })
		r.Tables = only(r.Tables, func(t client.TableStatus) bool { return f.table < 0 || int(t.Table) == f.table })
		r.Classes = only(r.Classes, func(c client.ClassTable) bool {
			return (f.table < 0 || int(c.Table) == f.table) && (f.class == "" || c.Class == class)
		})
		if a.json {
			if err := a.print(r, nil); err != nil {
				return err
			}
			continue
		}
		paths, classes = append(paths, pathRows(r)...), append(classes, classRows(r)...)
	}
	if a.json {
		return nil
	}
	return a.tables(
		section{"NODE ID ROLE TABLE ADDRESS TOLD-BY USED STATE RTT LOSS", paths}, section{"NODE TABLE CLASSES WHY", classes},
	)
}

// only returns what keep accepts, in a new slice.
func only[T any](all []T, keep func(T) bool) []T {
	kept := all[:0:0]
	for _, v := range all {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// pathRows are the rows of a node's addresses.
func pathRows(r *client.Route) (rows [][]string) {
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

// health is the state, the round trip and the loss of a path.
func health(tables []client.TableStatus, table foci.Table) []string {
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

// classRows are the tables that classes take to a node: one row for those that take
// the same for the same reason.
func classRows(r *client.Route) (rows [][]string) {
	for i, c := range r.Classes {
		if last := len(rows) - 1; i > 0 && r.Classes[i-1].Table == c.Table && r.Classes[i-1].Why == c.Why {
			rows[last][2] = strings.Join([]string{rows[last][2], c.Class.String()}, ",")
			continue
		}
		rows = append(rows, []string{r.Name, fmt.Sprint(c.Table), c.Class.String(), c.Why})
	}
	return rows
}
