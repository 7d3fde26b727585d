package route

import (
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func uintText(n uint64) string { return strconv.FormatUint(n, 10) }

// Changes is the result of a merge.
type Changes struct {
	Nodes []foci.NodeID // nodes with new or newer entries, to gossip and to dial
	// Self reports that this node raised its own entry's version because another process spread a conflicting entry.
	// The caller must gossip the new entry. The Impostor field gives the reason. One cause is a second process that
	// uses the same data directory.
	Self     bool
	Impostor string
	Refused  []error // the errors of the first MaxRefused rejected entries
	NRefused int
}

// MaxRefused is the maximum number of errors that one merge reports.
const MaxRefused = 8

// Merge adds the entries that a peer sent, replacing older ones. It rejects entries that exceed a
// limit, do not parse or have a role that is never dialled. It also rejects new nodes beyond
// [foci.MaxNodes]. now is the wall clock in nanoseconds since 1970, and is used to bound the
// incarnations.
func (r *Routes) Merge(from foci.NodeID, entries []wire.Route, now int64) Changes {
	var c Changes
	for i := range entries {
		e := &entries[i]
		if e.Node == r.self.Node && !r.self.Node.IsZero() {
			r.defend(e, now, &c)
			continue
		}
		if !r.isNewer(e.Version(), now) {
			continue
		}
		addrs, err := r.admit(e, now)
		if err != nil {
			c.NRefused++
			if len(c.Refused) < MaxRefused {
				c.Refused = append(c.Refused, &foci.Error{Kind: foci.KindOf(err), Where: "route of node " + e.Node.Short(), Msg: "the entry was refused", Err: err})
			}
			continue
		}
		invariant.Check(e.Node != r.self.Node && inBounds(e.Version(), now), "a merged entry belongs to another node and its version is in bounds")
		n := &node{entry: *e, addrs: addrs, from: from}
		n.entry.Addrs, n.entry.Proof = slices.Clone(e.Addrs), cloneProof(e.Proof)
		r.put(n)
		c.Nodes = append(c.Nodes, e.Node)
		r.contest(n, now, &c)
	}
	return c
}

// isNewer reports whether an entry would replace the known entry for the same node. A known entry can be out of bounds
// if it was added while the clock was far ahead. Such an entry counts as older than any other entry.
func (r *Routes) isNewer(v wire.RouteVersion, now int64) bool {
	known := r.nodes[v.Node]
	return known == nil || v.Newer(known.entry.Version()) || !inBounds(known.entry.Version(), now) && inBounds(v, now)
}

// admit checks an entry about another node.
func (r *Routes) admit(e *wire.Route, now int64) ([]Address, error) {
	switch {
	case e.Node.IsZero():
		return nil, foci.Errorf(foci.Invalid, "the route entry has no node ID")
	case e.Role == foci.RoleTransport || e.Role >= foci.NumRoles:
		return nil, foci.Errorf(foci.Invalid, "a node of role %v has no route", e.Role)
	case !inBounds(e.Version(), now):
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "version " + versionText(e.Version()) + " is out of bounds",
			Fix: "the clock of this node or of that node is wrong by more than a day: synchronize the clocks",
		}
	case r.nodes[e.Node] == nil && len(r.nodes) >= foci.MaxNodes && !r.evict():
		return nil, foci.Errorf(foci.TooLarge, "%d nodes are known, the limit is %d", len(r.nodes), foci.MaxNodes)
	case len(e.Addrs) > foci.MaxAddrs:
		return nil, foci.Errorf(foci.TooLarge, "%d addresses, a node has at most %d", len(e.Addrs), foci.MaxAddrs)
	}
	addrs := make([]Address, len(e.Addrs))
	for i, text := range e.Addrs {
		var err error
		if addrs[i], err = ParseAddress(text); err != nil {
			return nil, err
		}
	}
	return addrs, CheckAddrs(addrs)
}

// defend handles an entry that has this node's ID but was written by another process. It raises the version of the
// node's own entry above the version of that foreign entry. defend ignores out-of-bounds versions, which no process
// accepts. If the raised entry would be out of bounds, the node's own entry stays unchanged. The next digest comparison
// tries again, because the bound advances with the clock.
func (r *Routes) defend(e *wire.Route, now int64, c *Changes) {
	if !inBounds(e.Version(), now) || !r.changesTable(e, now) {
		return
	}
	c.Impostor = "a route entry with this node's ID, version " + versionText(e.Version()) + ", was not published by this node"
	if !r.raise(e.Version(), r.nodes[r.self.Node].addrs, now) {
		c.Impostor += ", and a newer version would be out of bounds, so this node keeps its own entry"
		return
	}
	c.Self = true
}

// contest handles a newer entry that assigns one of this node's addresses to another node. It raises the version of
// this node's entry, so that peers receive it after the conflicting entry. A dialler learns from the welcome message
// which node really has the address.
func (r *Routes) contest(n *node, now int64, c *Changes) {
	me := r.nodes[r.self.Node]
	if me == nil {
		return
	}
	for _, a := range n.addrs {
		if slices.Contains(me.addrs, a) {
			c.Self = c.Self || r.raise(r.self.Version(), me.addrs, now)
			c.Impostor = "node " + n.entry.Node.Short() + " claims this node's address " + a.String()
			return
		}
	}
}

func versionText(v wire.RouteVersion) string {
	return uintText(uint64(v.Incarnation)) + "." + uintText(v.Counter)
}

func sameEntry(a, b *wire.Route) bool {
	return a.Incarnation == b.Incarnation && a.Counter == b.Counter && a.Role == b.Role && slices.Equal(a.Addrs, b.Addrs)
}

// Forget drops a node that left the cluster, unless that node is this node.
func (r *Routes) Forget(id foci.NodeID) {
	if id != r.self.Node {
		r.drop(id)
	}
}

// evict makes room by forgetting a node that has left or is marked as absent. It reports whether it found such a node.
func (r *Routes) evict() bool {
	for id, n := range r.nodes {
		if !n.present() && id != r.self.Node {
			r.drop(id)
			return true
		}
	}
	return false
}
