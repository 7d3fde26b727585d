package peer

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Route is a node's entry in the route table of this client, and the paths to it.
type Route struct {
	ID          foci.NodeID      `json:"id"`
	Name        string           `json:"name"`
	Incarnation foci.Incarnation `json:"incarnation"`
	Role        foci.Role        `json:"role"`
	// ToldBy is the node that sent the entry. It is empty if the entry comes from the layout.
	ToldBy string `json:"told_by,omitempty"`
	// Via is the relay through which requests to the node would currently go. It is empty if the path
	// is direct or if there is no path.
	Via   string      `json:"via,omitempty"`
	Addrs []RouteAddr `json:"addrs"`
	// Tables are the paths that this client keeps to the node, and Classes lists the route table that
	// each traffic class uses. Both are empty if the client has no link to the node.
	Tables  []report.TableStatus `json:"tables,omitempty"`
	Classes []report.ClassTable  `json:"classes,omitempty"`
}

// RouteAddr is one address of a node.
type RouteAddr struct {
	Addr  string     `json:"addr"`
	Table foci.Table `json:"table"`
	Used  bool       `json:"used"` // whether this client keeps a path to the node over this address's route table
}

// Routes returns the route table of this client.
func Routes(c Owner) []Route {
	p := Of(c)
	snap := p.Layout()
	links := linksOf(c)
	var out []Route
	for _, r := range p.Known() {
		k := Route{ID: r.Node, Incarnation: r.Incarnation, Role: r.Role}
		if n := snap.Node(r.Node); n != nil {
			k.Name = n.Name
		}
		if l := links[r.Node]; l != nil {
			k.Tables, k.Classes = l.Tables, l.Classes
		}
		k.ToldBy, k.Via = NodeName(snap, r.From), NodeName(snap, p.Paths().Relay(r.Node))
		for _, text := range r.Addrs {
			if a, err := route.ParseAddress(text); err == nil {
				k.Addrs = append(k.Addrs, RouteAddr{Addr: text, Table: a.Table, Used: k.hasUsablePath(a.Table)})
			}
		}
		out = append(out, k)
	}
	return out
}

// hasUsablePath reports whether the path to the node over route table t is healthy or has recently
// recovered.
func (r *Route) hasUsablePath(t foci.Table) bool {
	for i := range r.Tables {
		if s := &r.Tables[i]; s.Table == t {
			return s.State == "healthy" || s.State == "returning"
		}
	}
	return false
}

// linksOf returns this client's links, keyed by node ID.
func linksOf(c Owner) map[foci.NodeID]*report.LinkStatus {
	own := Of(c).Mesh()
	links := make(map[foci.NodeID]*report.LinkStatus, len(own.Links))
	for i := range own.Links {
		links[own.Links[i].Peer.Node] = &own.Links[i]
	}
	return links
}

// measureTime is the longest time that Measure waits. The wait can be short, because a ping is sent as soon as a path
// is open.
const measureTime = time.Second

// Measure waits until a ping has been answered on each of the client's paths, for at most one
// second. Call it on a new client, which has no round-trip times yet.
func Measure(ctx context.Context, c Owner) {
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	poll := time.NewTicker(measureTime / 20)
	defer poll.Stop()
	for !measured(c) {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
	}
}

func measured(c Owner) bool {
	for _, l := range linksOf(c) {
		for i := range l.Tables {
			if l.Tables[i].RTT == 0 && l.Tables[i].State != "failed" {
				return false
			}
		}
	}
	return true
}

// OwnerPath is a node that stores a replica of an object, with the path that requests to it
// currently take.
type OwnerPath struct {
	Group foci.Group `json:"group"`
	Node  string     `json:"node"`
	Path  string     `json:"path"`            // direct, relay or none
	Relay string     `json:"relay,omitempty"` // the node that relays
	report.ClassTable
}

// Owners returns the owners of an object in the order in which this client would ask them.
func Owners(c Owner, n foci.Name, class foci.Class) ([]OwnerPath, error) {
	p := Of(c)
	if err := n.Validate(); err != nil {
		return nil, err
	}
	snap := p.Layout()
	links := linksOf(c)
	id := foci.ObjectID(n)
	var all []OwnerPath
	for _, g := range p.Nearest(n.Bucket, id) {
		_, node, ok := snap.Owner(g, id)
		if !ok {
			continue
		}
		all = append(all, ownerPath(c, snap, links, g, node, class))
	}
	return all, nil
}

func ownerPath(c Owner, snap *layout.Snapshot, links map[foci.NodeID]*report.LinkStatus, g foci.Group, node foci.NodeID, class foci.Class) OwnerPath {
	p := Of(c)
	o := OwnerPath{Group: g, Node: NodeName(snap, node), Path: "direct", ClassTable: report.ClassTable{Class: class}}
	first := node
	if !p.Paths().IsUp(node) {
		if first = p.Paths().Relay(node); first.IsZero() {
			o.Path, o.Why = "none", "no channel to the node or to any relay"
			return o
		}
		o.Path, o.Relay = "relay", NodeName(snap, first)
	}
	if l := links[first]; l != nil {
		for _, t := range l.Classes {
			if t.Class == class {
				o.ClassTable = t
			}
		}
	}
	return o
}

// ProbePaths makes this client and every node probe all node addresses. It takes several seconds if
// an address does not respond.
func ProbePaths(ctx context.Context, c Owner) ([]ProcessStatus[report.PathsStatus], error) {
	own := make(chan report.PathsStatus, 1)
	go func() { own <- Of(c).ProbePaths() }()
	all, err := processes(ctx, c, status.AskPaths, report.PathsStatus{})
	if err != nil {
		return nil, err
	}
	select {
	case is := <-own:
		is.Probes = slices.Clone(is.Probes) // Concurrent callers get the same report.
		all[0].Is = &is
		return all, nil
	case <-ctx.Done():
		return nil, foci.Errorf(foci.Canceled, "%w", context.Cause(ctx))
	}
}
