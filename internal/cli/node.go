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
		Short: "Add, drain and remove nodes",
		Long: `A node joins the cluster when you start it with foci serve --seed. It stores no objects until you
add it to the layout with foci node add.

  # Add a running node, with a backend in group 1
  foci node add 10.0.0.20 --name d --group 1
  # Move all objects off node d
  foci node drain d
  # Remove node d, and wait until it has left the layout
  foci node remove d --wait`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(nodeAdd(a), nodeDrain(a), nodeRemove(a))
	return c
}

func nodeAdd(a *app) *cobra.Command {
	name, dir, group, weight := "", "", uint32(0), weightFlag(0)
	c := a.layoutChangeCommand(&cobra.Command{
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
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(ctx context.Context, cl *client.Client, l *client.LayoutStatus, args []string) (*layoutRequest, error) {
		r, err := findNewMember(ctx, cl, l, args[0])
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
		q := &layoutRequest{LayoutChange: client.LayoutChange{AddNodes: []client.NewNode{n}}}
		switch {
		case group != 0:
			q.AddBackends = []client.NewBackend{{Node: r.ID, Group: foci.Group(group), Dir: dir, Weight: uint32(weight)}}
		case dir != "" || weight != 0:
			return nil, usagef("--dir and --weight configure a backend: give its --group too")
		}
		return q, nil
	})
	f := c.Flags()
	f.StringVar(&name, "name", "", "name of the node (default: node- followed by the start of its ID)")
	f.Uint32Var(&group, "group", 0, "also add a backend in this group")
	f.StringVar(&dir, "dir", "", "directory of the backend on the node; it must be empty or not exist")
	f.Var(&weight, "weight", weightHelp)
	return c
}

// discoveryTimeout is how long the client waits to discover a new member.
const discoveryTimeout = 5 * time.Second

// findNewMember finds a member that is not in the layout yet, by its address or a prefix of its ID.
func findNewMember(ctx context.Context, cl *client.Client, l *client.LayoutStatus, text string) (*client.Route, error) {
	for deadline := time.Now().Add(discoveryTimeout); ; {
		var found, others []client.Route
		for _, r := range cl.Routes() {
			switch known, _ := findNode(l, r.ID.String()); {
			case !hasAddress(&r, text) && !hasIDPrefix(r.ID.String(), text):
				if known == nil && r.Role == foci.RoleData {
					others = append(others, r)
				}
			case known != nil:
				return nil, &foci.Error{Kind: foci.Conflict, Where: "node " + known.Name, Msg: "is in the layout already", Fix: "run foci backend add to give the node a backend"}
			case r.Role != foci.RoleData:
				return nil, &foci.Error{Kind: foci.Invalid, Where: "node " + r.ID.Short(), Msg: "runs with the role client, which stores nothing", Fix: "start the node with --role data"}
			default:
				found = append(found, r)
			}
		}
		switch {
		case len(found) == 1:
			return &found[0], nil
		case len(found) > 1:
			return nil, &foci.Error{Kind: foci.Invalid, Where: foci.Clip(text), Msg: fmt.Sprintf("matches %d new nodes", len(found)), Fix: "specify the address with its port, or the node ID"}
		case time.Now().After(deadline) || ctx.Err() != nil:
			return nil, notMemberError(text, others)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval / 5):
		}
	}
}

func notMemberError(text string, others []client.Route) error {
	e := &foci.Error{Kind: foci.NotFound, Where: "node " + foci.Clip(text), Msg: "is not a member of the cluster", Fix: "start the node with foci serve --seed and the address of another node; see foci help node add"}
	for i, r := range others {
		if i == 0 {
			e.Msg += "; the members that can be added are at"
		}
		for _, addr := range r.Addrs {
			e.Msg += " " + addr.Addr
		}
	}
	return e
}

// hasAddress reports whether text matches one of a node's addresses, in full, as host:port, or as a
// host.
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
		Short: "Move all objects off a node, but keep it in the layout",
		Long: `Move all of a node's objects to other nodes and remove its backends. The node stays in the layout.
Each of the node's groups must have a backend on another node; add one with foci backend add if
necessary.

  # Preview what would move
  foci node drain d --dry-run
  # Drain the node without a prompt, and wait until it is empty
  foci node drain d --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(l *client.LayoutStatus, n *client.LayoutNode, q *layoutRequest) error {
		for _, b := range l.Backends {
			if b.Node == n.ID {
				q.Remove = append(q.Remove, b.ID)
			}
		}
		if len(q.Remove) == 0 {
			return &foci.Error{Kind: foci.Invalid, Where: "node " + n.Name, Msg: "has no backends, so there is nothing to drain", Fix: "run foci node remove to remove the node"}
		}
		q.warning = fmt.Sprintf("this removes all %d backends of node %s", len(q.Remove), n.Name)
		return nil
	})
}

func nodeRemove(a *app) *cobra.Command {
	return a.changeNode(&cobra.Command{
		Use:   "remove NODE",
		Short: "Move all objects off a node, then remove it from the layout",
		Long: `Move all of a node's objects to other nodes, then remove the node from the layout. If the node is
permanently down, the objects are copied from the other groups. Each of the node's groups must have
a backend on another node; add one with foci backend add if necessary. You can stop the node once
foci layout show stops listing it.

  # Preview what would move
  foci node remove d --dry-run
  # Remove the node without a prompt, and wait until it is gone
  foci node remove d --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(_ *client.LayoutStatus, n *client.LayoutNode, q *layoutRequest) error {
		q.RemoveNodes, q.warning = []foci.NodeID{n.ID}, "this removes node "+n.Name+" with all its backends"
		return nil
	})
}

// changeNode turns c into a layout change command for the node named by its first argument. The
// fillRequest callback fills in the request.
func (a *app) changeNode(c *cobra.Command, fillRequest func(l *client.LayoutStatus, n *client.LayoutNode, q *layoutRequest) error) *cobra.Command {
	return a.layoutChangeCommand(c, func(_ context.Context, _ *client.Client, l *client.LayoutStatus, args []string) (*layoutRequest, error) {
		n, err := findNode(l, args[0])
		if err != nil {
			return nil, err
		}
		q := new(layoutRequest)
		return q, fillRequest(l, n, q)
	})
}
