package cli

import (
	"cmp"
	"os"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/contexts"
	"github.com/foci-store/foci/internal/core/route"
)

// defaultRemote is the first node that foci up starts.
const defaultRemote = "127.0.0.1:1025"

// target is the cluster that a command uses: what the flags say, then the environment, then a
// context. Nodes that were named are used alone; which context knows them gives the rest.
func (r *remoteFlags) target() (contexts.Context, error) {
	remotes, name := r.remotes, r.context
	if len(remotes) == 0 && name == "" {
		// Several remotes may stand in the variable.
		remotes = strings.FieldsFunc(os.Getenv("FOCI_REMOTE"), func(c rune) bool { return c == ',' || c == ' ' })
		name = os.Getenv("FOCI_CONTEXT")
	}
	for _, remote := range remotes {
		if _, err := route.ParseRemote(remote); err != nil {
			return contexts.Context{}, usage(err)
		}
	}
	t, err := contextOf(remotes, name)
	if err != nil && (len(remotes) == 0 || name != "") {
		return t, err
	}
	r.damaged = err // nodes are named: they may need nothing of the contexts
	switch {
	case len(remotes) > 0:
		t.Remotes, t.Members = remotes, nil
	case !r.sniff:
		t.Members = nil
	default:
		r.used, r.nowhere = t, t.Name == ""
	}
	t.Cluster = cmp.Or(r.cluster, os.Getenv("FOCI_CLUSTER"), t.Cluster)
	t.Tables = cmp.Or(r.tables, t.Tables)
	t.Credential = cmp.Or(r.credential, os.Getenv("FOCI_CREDENTIAL"), t.Credential)
	return t, nil
}

// contextOf is what the user's contexts say of a cluster: that of a name, or that of remotes, or
// the selected one.
func contextOf(remotes []string, name string) (contexts.Context, error) {
	all, err := contexts.Load()
	if err != nil {
		return contexts.Context{}, err
	}
	var c *contexts.Context
	switch {
	case name != "":
		if c = all.Named(name); c == nil {
			return contexts.Context{}, usage(noContext(name))
		}
	case len(remotes) > 0:
		c = all.Reaching(remotes)
	default:
		c = all.Named(all.Selected)
	}
	if c == nil {
		return contexts.Context{Remotes: []string{defaultRemote}}, nil
	}
	return *c, nil
}

// met keeps the addresses of the members that a client knows, in the tables that it uses: the
// next command finds the cluster while the nodes that its context names are down.
func (r *remoteFlags) met(c *client.Client) {
	if r.used.Name == "" {
		return
	}
	nodes, tables := c.Routes(), map[foci.Table]bool{}
	for _, n := range nodes {
		for _, a := range n.Addrs {
			tables[a.Table] = tables[a.Table] || a.Used
		}
	}
	var members []string
	for _, n := range nodes {
		for _, a := range n.Addrs {
			if tables[a.Table] {
				members = append(members, a.Addr[:strings.LastIndexByte(a.Addr, '-')]) // without the table
			}
		}
	}
	if !r.used.Met(members) {
		return
	}
	_ = contexts.Change(func(all *contexts.All) error { // an error: the next command tries the same nodes as this one
		if known := all.Named(r.used.Name); known != nil {
			known.Met(members)
		}
		return nil
	})
}
