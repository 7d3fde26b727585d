package cli

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func nodeCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "node",
		Short: "Add nodes to the cluster, empty and remove them",
		Long: `A node that foci serve runs with a --seed of the cluster is a member of it. foci node add lets it store objects.

  foci node add 10.0.0.20 --name d --group 1
  foci node drain d
  foci node remove d --wait`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(nodeAdd(a), nodeDrain(a), nodeRemove(a))
	return c
}

func nodeAdd(a *app) *cobra.Command {
	name, dir, group, weight := "", "", uint32(0), weightFlag(0)
	c := a.change(&cobra.Command{
		Use:   "add ADDRESS|ID",
		Short: "Add a node that runs to the layout, with a backend",
		Long: `Add a node that runs to the layout, and with --group a backend of it, which takes over a part of that group.
Start the node on its machine first, with the cluster's key and the address of any other node:

  foci serve --cluster home --key cluster.key --dir /srv/foci --addr 10.0.0.20:1025:2-0 --seed 10.0.0.17:1025:2

Then, anywhere:

  foci node add 10.0.0.20 --name d --group 1 --wait

Without --group it stores nothing before foci backend add.`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(ctx context.Context, cl *client.Client, l *client.LayoutStatus, args []string) (*request, error) {
		r, err := newcomer(ctx, cl, l, args[0])
		if err != nil {
			return nil, err
		}
		n := client.NewNode{ID: r.ID, Name: name}
		if name == "" {
			n.Name = "node-" + r.ID.Short()
		}
		for _, addr := range r.Addrs {
			n.Addrs = append(n.Addrs, addr.Addr)
		}
		q := &request{LayoutChange: client.LayoutChange{AddNodes: []client.NewNode{n}}}
		switch {
		case group != 0:
			q.AddBackends = []client.NewBackend{{Node: r.ID, Group: foci.Group(group), Dir: dir, Weight: uint32(weight)}}
		case dir != "" || weight != 0:
			return nil, usagef("--dir and --weight are of a backend: give its --group too")
		}
		return q, nil
	})
	f := c.Flags()
	f.StringVar(&name, "name", "", "what the node is called (default node- and the beginning of its id)")
	f.Uint32Var(&group, "group", 0, "add a backend of this group too")
	f.StringVar(&dir, "dir", "", "directory of that backend on the node, empty or not there yet")
	f.Var(&weight, "weight", weightHelp)
	return c
}

// learnWithin is how long a client may take to hear of all members.
const learnWithin = 5 * time.Second

// newcomer finds a member that is not in the layout, by its address or the beginning of its id.
func newcomer(ctx context.Context, cl *client.Client, l *client.LayoutStatus, text string) (*client.Route, error) {
	for late := time.Now().Add(learnWithin); ; {
		var found, others []client.Route
		for _, r := range cl.Routes() {
			switch known, _ := findNode(l, r.ID.String()); {
			case !hasAddress(&r, text) && !begins(r.ID.String(), text):
				if known == nil && r.Role == foci.RoleData {
					others = append(others, r)
				}
			case known != nil:
				return nil, &foci.Error{Kind: foci.Conflict, Where: "node " + known.Name, Msg: "is in the layout already", Fix: "foci backend add gives it a backend"}
			case r.Role != foci.RoleData:
				return nil, &foci.Error{Kind: foci.Invalid, Where: "node " + r.ID.Short(), Msg: "runs with the role client, which stores nothing", Fix: "start it with --role data"}
			default:
				found = append(found, r)
			}
		}
		switch {
		case len(found) == 1:
			return &found[0], nil
		case len(found) > 1:
			return nil, &foci.Error{Kind: foci.Invalid, Where: foci.Clip(text), Msg: fmt.Sprintf("stands for %d new nodes", len(found)), Fix: "write the address with its port, or the id"}
		case time.Now().After(late) || ctx.Err() != nil:
			return nil, unheard(text, others)
		}
		select {
		case <-ctx.Done():
		case <-time.After(taskLook / 5):
		}
	}
}

func unheard(text string, others []client.Route) error {
	e := &foci.Error{Kind: foci.NotFound, Where: "node " + foci.Clip(text), Msg: "is no member of the cluster", Fix: "start it with foci serve --seed and the address of another node; see foci help node add"}
	for i, r := range others {
		if i == 0 {
			e.Msg += "; new ones are"
		}
		for _, addr := range r.Addrs {
			e.Msg += " " + addr.Addr
		}
	}
	return e
}

// hasAddress reports whether a node has an address, a host with a port, or a host.
func hasAddress(r *client.Route, text string) bool {
	for _, a := range r.Addrs {
		hostPort, _, _ := cutLast(a.Addr, ":")
		host, _, err := net.SplitHostPort(hostPort)
		if text == a.Addr || text == hostPort || err == nil && text == host {
			return true
		}
	}
	return false
}

func cutLast(s, sep string) (before, after string, found bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
}

func nodeDrain(a *app) *cobra.Command {
	return a.changeNode(&cobra.Command{
		Use:   "drain NODE",
		Short: "Move all that a node stores away, and keep the node",
		Long: `Have other nodes take over all that a node stores. Its backends are removed; the node stays in the
layout. Each of its groups needs a backend on another node, which foci backend add gives it.

  foci node drain d --dry-run
  foci node drain d --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(l *client.LayoutStatus, n *client.LayoutNode, q *request) error {
		for _, b := range l.Backends {
			if b.Node == n.ID {
				q.Remove = append(q.Remove, b.ID)
			}
		}
		if len(q.Remove) == 0 {
			return &foci.Error{Kind: foci.Invalid, Where: "node " + n.Name, Msg: "has no backends: nothing is to move", Fix: "foci node remove removes it"}
		}
		q.ends = fmt.Sprintf("this removes all %d backends of node %s", len(q.Remove), n.Name)
		return nil
	})
}

func nodeRemove(a *app) *cobra.Command {
	return a.changeNode(&cobra.Command{
		Use:   "remove NODE",
		Short: "Move all that a node stores away, and remove the node",
		Long: `Have other nodes take over all that a node stores, and remove it from the layout. It may be down for ever: then the
objects come from the other groups. Each of its groups needs a backend on another node, which foci backend add
gives it. When foci layout show does not list the node any more it can be stopped.

  foci node remove d --dry-run
  foci node remove d --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(_ *client.LayoutStatus, n *client.LayoutNode, q *request) error {
		q.RemoveNodes, q.ends = []foci.NodeID{n.ID}, "this removes node "+n.Name+" with all its backends"
		return nil
	})
}

// changeNode makes a command that changes one node.
func (a *app) changeNode(c *cobra.Command, ask func(l *client.LayoutStatus, n *client.LayoutNode, q *request) error) *cobra.Command {
	return a.change(c, func(_ context.Context, _ *client.Client, l *client.LayoutStatus, args []string) (*request, error) {
		n, err := findNode(l, args[0])
		if err != nil {
			return nil, err
		}
		q := new(request)
		return q, ask(l, n, q)
	})
}
