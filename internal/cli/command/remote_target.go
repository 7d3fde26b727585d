package command

import (
	"cmp"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/contexts"
)

// defaultRemote is the address of the first node that foci up starts.
const defaultRemote = "127.0.0.1:1025"

// target returns the connection settings for a command. Flags take precedence over the environment, and the environment
// over the saved context. If nodes are named explicitly, only those nodes are contacted, and a saved context that lists
// those nodes supplies the other settings.
func (r *Remote) target() (contexts.Context, error) {
	remotes, name := r.remotes, r.context
	if len(remotes) == 0 && name == "" {
		// FOCI_REMOTE may list several nodes.
		remotes = strings.FieldsFunc(r.app.Host().Getenv("FOCI_REMOTE"), func(c rune) bool { return c == ',' || c == ' ' })
		name = r.app.Host().Getenv("FOCI_CONTEXT")
	}
	for _, remote := range remotes {
		if _, err := route.ParseRemote(remote); err != nil {
			return contexts.Context{}, Usage(err)
		}
	}
	t, err := r.contextOf(remotes, name)
	if err != nil && (len(remotes) == 0 || name != "") {
		return t, err
	}
	r.contextsErr = err // The nodes were named explicitly, so the command may work without the contexts file.
	switch {
	case len(remotes) > 0:
		t.Remotes, t.Members = remotes, nil
	case !r.sniff:
		t.Members = nil
	default:
		r.UsedContext, r.usesDefaultRemote = t, t.Name == ""
	}
	t.Cluster = cmp.Or(r.cluster, r.app.Host().Getenv("FOCI_CLUSTER"), t.Cluster)
	t.Tables = cmp.Or(r.tables, t.Tables)
	t.Credential = cmp.Or(r.credential, r.app.Host().Getenv("FOCI_CREDENTIAL"), t.Credential)
	return t, nil
}

// contextOf picks a saved context. If a name is given, it returns the context with that name. If remotes are given
// instead, it returns the context that lists them. Otherwise it returns the selected context. If no context matches and
// no name was given, it returns a context for defaultRemote.
func (r *Remote) contextOf(remotes []string, name string) (contexts.Context, error) {
	all, err := contexts.Load(r.app.Host())
	if err != nil {
		return contexts.Context{}, err
	}
	var c *contexts.Context
	switch {
	case name != "":
		if c = all.Named(name); c == nil {
			return contexts.Context{}, Usage(NoContext(name))
		}
	case len(remotes) > 0:
		c = all.ForRemotes(remotes)
	default:
		c = all.Named(all.Selected)
	}
	if c == nil {
		return contexts.Context{Remotes: []string{defaultRemote}}, nil
	}
	return *c, nil
}

// saveMembers saves the addresses of the members that the client has discovered, in the route tables that
// it uses. Later commands can then reach the cluster even if the context's configured nodes are
// down.
func (r *Remote) saveMembers(c *client.Client) {
	if r.UsedContext.Name == "" {
		return
	}
	nodes, tables := peer.Routes(c), map[foci.Table]bool{}
	for _, n := range nodes {
		for _, a := range n.Addrs {
			tables[a.Table] = tables[a.Table] || a.Used
		}
	}
	var members []string
	for _, n := range nodes {
		for _, a := range n.Addrs {
			if tables[a.Table] {
				members = append(members, a.Addr[:strings.LastIndexByte(a.Addr, '-')]) // Strip the table number.
			}
		}
	}
	if !r.UsedContext.RecordMembers(members) {
		return
	}
	_ = contexts.Change(r.app.Host(), func(all *contexts.All) error { // On failure, the next command simply tries the same nodes.
		if known := all.Named(r.UsedContext.Name); known != nil {
			known.RecordMembers(members)
		}
		return nil
	})
}

// NoContext returns the error for a context that does not exist. An empty name means that no context
// is selected.
func NoContext(name string) error {
	if name == "" {
		return foci.Errorf(foci.NotFound, "no context is selected: see foci context ls")
	}
	return foci.Errorf(foci.NotFound, "there is no context %q: see foci context ls", foci.Clip(name))
}
