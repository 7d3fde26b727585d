package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/doctor"
)

func doctorCommand(a *app) *cobra.Command {
	return a.ask(&cobra.Command{
		Use:   "doctor",
		Short: "Find what is wrong with nodes and networks, and what to do about it",
		Long: `Ask every node how it is, have this client and every node try all addresses of the nodes in the route tables
that it uses, and say what is wrong and what to do:

  silent node         a node does not answer by any of its addresses
  unanswered address  a node advertises an address where nothing answers, or another node does
  large packets       large packets are lost in a table, small ones are not: the MTU is wrong
  unreachable node    no client of a table can reach a node, not through a relay either
  lone table          one node alone has an address in a table
  class table         a class prefers tables in which a node has no address
  clock               the clock of a node differs from the others by a second or more
  layout              a node works by an old layout, or the layout cannot be changed
  disk                a disk is full or nearly so, is hung, has failed, or has returned wrong bytes
  certificate         the certificate of a node ends within 14 days
  deny list           the deny file of a node cannot be read, has an invalid line, or is missing
  open files          a node may open too few files and connections
  retention           migrated data keeps all its history, because [retention] is not set
  versions            nodes run different versions

The exit status is 1 when something was found.

  foci doctor
  foci doctor --json`,
	}, a.doctor)
}

func (a *app) doctor(ctx context.Context, cl *client.Client) error {
	reports, err := cl.ProbePaths(ctx)
	if err != nil {
		return err
	}
	l, err := cl.Layout(ctx)
	if err != nil {
		return err
	}
	for i := range reports {
		if r := &reports[i]; r.Is == nil {
			a.message("node %s tells nothing of its paths: %s", r.Name, r.Error)
		}
	}
	nodes, err := cl.Nodes(ctx)
	if err != nil {
		return err
	}
	found := append(doctor.Examine(patients(cl.Routes(), l), reports), doctor.Health(nodes, l, time.Now())...)
	for i := range found {
		f := &found[i]
		f.Why = a.withNodeNames(f.Why)
		if err := a.print(f, func() error {
			return errors.Join(a.line("%s: %s: %s", f.Kind, f.Thing, f.Why), a.line("  %s", f.Remedy))
		}); err != nil {
			return err
		}
	}
	if len(found) > 0 {
		return errReported
	}
	if !a.json {
		return a.line("nothing is wrong with %d nodes and their networks", len(l.Nodes))
	}
	return nil
}

// patients are the nodes of the layout, with the tables of the addresses that they tell.
func patients(routes []client.Route, l *client.LayoutStatus) []doctor.Node {
	var all []doctor.Node
	for i := range routes {
		r := &routes[i]
		if r.Role != foci.RoleData {
			continue
		}
		n := doctor.Node{ID: r.ID, Name: r.Name, Stores: slices.ContainsFunc(l.Backends, func(b client.LayoutBackend) bool { return b.Node == r.ID })}
		for _, addr := range r.Addrs {
			n.Tables = append(n.Tables, addr.Table)
		}
		all = append(all, n)
	}
	return all
}
