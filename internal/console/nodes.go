package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

var nodeSection = section{Name: "nodes", Title: "Nodes", Path: "/nodes", Group: "System", nested: true}

// nodeHandlers serves the pages about nodes, disks, repairs and events.
type nodeHandlers struct {
	ui      *renderer
	client  *client.Client
	monitor *monitor

	comparisons *source[[]peer.ProcessStatus[[]report.ComparisonReport]]
}

func (h *nodeHandlers) route(rt *router) {
	h.comparisons = newSource(h.monitor, 2*time.Second, partial(func(ctx context.Context) ([]peer.ProcessStatus[[]report.ComparisonReport], error) {
		return topology.Comparisons(ctx, h.client, false)
	}))
	h.livePage(rt, "/nodes", "Nodes and layout", "nodes", func(ctx context.Context, _ url.Values) (any, error) { return h.cluster(ctx), nil })
	h.livePage(rt, "/nodes/node", "Node", "node", h.node)
	h.livePage(rt, "/nodes/repair", "Rebalancing and repair", "nodes-repair", h.repair)
	h.livePage(rt, "/nodes/events", "Events", "nodes-events", h.events)
	rt.action("/nodes/repair", rt.adminOnly("Starting a repair", h.startRepair))
}

// livePage registers a page whose template includes the live fragment name+"-live", with the same data.
func (h *nodeHandlers) livePage(rt *router, path, title, name string, data fragmentFunc) {
	rt.fragment(name+"-live", data)
	rt.page(path, func(w http.ResponseWriter, r *http.Request) error {
		d, err := data(r.Context(), r.URL.Query())
		if err != nil {
			return err
		}
		return h.ui.render(w, r, view{Title: title, Nav: "nodes", Template: name, Data: d})
	})
}

// healthState is the state of a node, a disk or a keeper, in the words of the commands.
type healthState string

// Label returns the state for display.
func (s healthState) Label() string { return strings.ToUpper(string(s[:1])) + string(s[1:]) }

// Tone returns the kind of the state's badge.
func (s healthState) Tone() string {
	switch s {
	case "up":
		return "ok"
	case "filling", "rebuilding", "copying", "merging":
		return "info"
	case "read only", "not voting", "not ready", topology.BackendVacant:
		return "warn"
	}
	return "bad"
}

// nodeRow describes a node of the layout.
type nodeRow struct {
	peer.NodeStatus
	State    healthState
	Keeper   string // Keeper is the state of the node's keeper, or empty if the node is not a keeper.
	Leaving  bool
	Disks    []diskRow
	Problems []doctor.Finding
}

// diskRow describes a disk. Its group is 0 if the disk is placed automatically.
type diskRow struct {
	topology.LayoutBackend
	State  healthState
	Report *report.BackendReport // Report is nil if the node does not report on the backend.
	Fill   doctor.Fill
}

// Path returns the directory of the backend, or "" if it is unknown.
func (d diskRow) Path() string {
	if d.Report != nil {
		return d.Report.Dir
	}
	return d.Dir
}

func newNodeRow(n *peer.NodeStatus, l *topology.LayoutStatus, disks []topology.BackendStatus, fills map[foci.BackendID]doctor.Fill) nodeRow {
	row := nodeRow{NodeStatus: *n, State: healthState(topology.NodeState(n))}
	row.Leaving = slices.ContainsFunc(l.Nodes, func(m topology.LayoutNode) bool { return m.ID == n.ID && m.Leaving })
	if i := slices.IndexFunc(l.Keepers, func(k topology.KeeperStatus) bool { return k.ID == n.ID }); i >= 0 {
		row.Keeper = topology.KeeperState(&l.Keepers[i])
	}
	for i := range disks {
		if s := &disks[i]; s.Node == n.ID {
			row.Disks = append(row.Disks, diskRow{s.LayoutBackend, healthState(s.State), s.Report, fills[s.ID]})
		}
	}
	if l.Automatic {
		slices.SortStableFunc(row.Disks, func(a, b diskRow) int { return strings.Compare(a.Path(), b.Path()) })
	}
	return row
}

// clusterView is the data of the list of nodes.
type clusterView struct {
	Loading bool
	Layout  *topology.LayoutStatus // Layout is empty until a node has sent the layout.
	// Frozen says why the layout cannot change, or is nil.
	Frozen error
	Nodes  []nodeRow
	Guests []peer.NodeStatus
	Moves  []moveRow

	NodesUp, Disks, DisksUp, KeepersUp, Groups int
	Stored                                     uint64

	verdict *verdict
}

// cluster describes the cluster from the monitor's readings.
func (h *nodeHandlers) cluster(ctx context.Context) *clusterView {
	h.monitor.layout.demand() // Start the polls together, so that their waits overlap.
	h.monitor.guests.demand()
	verdict := h.monitor.verdict(ctx)
	nodes, layout := h.monitor.nodes.get(ctx), h.monitor.layout.get(ctx)
	v := &clusterView{Loading: nodes.Loading(), Layout: layout.Value, Frozen: layout.Err, Guests: h.monitor.guests.get(ctx).Value, verdict: verdict}
	if v.Layout != nil && v.Layout.Automatic {
		v.Guests = topology.PresentGuests(v.Guests)
	}
	if v.Layout == nil {
		v.Layout = new(topology.LayoutStatus)
	} else if v.Frozen == nil {
		v.Frozen = topology.CheckKeepers(v.Layout)
		if v.Frozen != nil && v.Layout.Automatic {
			v.Frozen = errors.New("too few of the nodes that vote on layout changes are up")
		}
	}
	disks := topology.DisksOf(v.Layout, nodes.Value)
	byDisk := topology.ByDisk(v.Layout.Automatic, nodes.Value)
	fills := doctor.Fills(topology.ReportsByID(byDisk))
	for _, n := range byDisk {
		row := newNodeRow(&n, v.Layout, disks, fills)
		row.Problems = v.verdict.findingsOf(n.Name)
		v.Nodes = append(v.Nodes, row)
		if row.Up {
			v.NodesUp++
		}
		for _, d := range row.Disks {
			if d.Healing != topology.BackendVacant {
				v.Disks++
			}
			if d.Report != nil {
				v.Stored += d.Report.LogBytes
			}
			if d.Report != nil && d.Report.NotReady == "" {
				v.DisksUp++
			}
		}
	}
	for _, k := range v.Layout.Keepers {
		if k.Up {
			v.KeepersUp++
		}
	}
	v.Groups, v.Moves = len(layoutGroups(v.Layout)), moveRows(v.Layout, nodes.Value)
	return v
}

// Changes returns the running changes of groups and conversions of a manual cluster.
func (v *clusterView) Changes() []bucketlayout.GroupChange {
	if v.Layout.Automatic {
		return nil
	}
	return v.Layout.Changes()
}

// Conversions returns the changes of the redundancy in an automatic cluster, with the figures of foci status.
func (v *clusterView) Conversions() []doctor.Repair {
	if !v.Layout.Automatic || v.verdict == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.verdict.Repairs), func(r doctor.Repair) bool { return r.Kind != "conversion" && r.Kind != "groups" })
}

// layoutGroups returns the groups that have a backend, in order.
func layoutGroups(l *topology.LayoutStatus) []foci.Group {
	groups := map[foci.Group]bool{}
	for _, b := range l.Backends {
		groups[b.Group] = true
	}
	return slices.Sorted(maps.Keys(groups))
}

// nodeView is the data of the page of one node.
type nodeView struct {
	Loading   bool
	Automatic bool
	Row       *nodeRow // Row is nil if the node is not in the layout.
	Moves     []moveRow
	Events    []eventRow
}

const eventsPerNodePage = 15

func (h *nodeHandlers) node(ctx context.Context, query url.Values) (any, error) {
	h.monitor.events.demand()
	c := h.cluster(ctx)
	v := &nodeView{Loading: c.Loading, Automatic: c.Layout.Automatic}
	i := slices.IndexFunc(c.Nodes, func(n nodeRow) bool { return n.ID.String() == query.Get("id") })
	if i < 0 {
		return v, nil
	}
	v.Row = &c.Nodes[i]
	v.Moves = slices.DeleteFunc(c.Moves, func(m moveRow) bool { return m.Node != v.Row.Name })
	v.Events = latestEvents(h.monitor.events.get(ctx).Value, eventsPerNodePage, func(node string, e *report.Event) bool {
		return node == v.Row.Name || e.About["peer"] == v.Row.Name
	})
	return v, nil
}

// eventRow is an event with the name of the node that logged it.
type eventRow struct {
	report.Event
	Node string
}

// latestEvents returns the newest events that match, newest first.
func latestEvents(all []peer.ProcessStatus[[]report.Event], limit int, match func(node string, e *report.Event) bool) (rows []eventRow) {
	for _, p := range all {
		if p.Is == nil {
			continue
		}
		taken := 0
		for _, e := range slices.Backward(*p.Is) {
			if taken < limit && match(p.Name, &e) {
				rows, taken = append(rows, eventRow{e, p.Name}), taken+1
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b eventRow) int { return b.At.Compare(a.At) })
	return rows[:min(len(rows), limit)]
}

// eventsView is the data of the events page.
type eventsView struct {
	Loading  bool
	Problems bool // Problems reports whether only warnings and errors are shown.
	Events   []eventRow
	Cut      bool // Cut reports whether older events are omitted.
	Silent   []silentNode
	History  []topology.LayoutEvent // History lists the layout changes, newest first.
}

// silentNode is a node that did not send a report.
type silentNode struct{ Name, Error string }

func silentNodes[T any](all []peer.ProcessStatus[T]) (silent []silentNode) {
	for _, p := range all {
		if p.Is == nil {
			silent = append(silent, silentNode{p.Name, cmp.Or(p.Error, "no response")})
		}
	}
	return silent
}

const eventsPerPage = 100

func (h *nodeHandlers) events(ctx context.Context, query url.Values) (any, error) {
	h.monitor.layout.demand()
	events := h.monitor.events.get(ctx)
	v := &eventsView{Loading: events.Loading(), Problems: query.Get("show") == "problems", Silent: silentNodes(events.Value)}
	v.Events = latestEvents(events.Value, eventsPerPage+1, func(_ string, e *report.Event) bool { return !v.Problems || e.Level != "INFO" })
	if v.Cut = len(v.Events) > eventsPerPage; v.Cut {
		v.Events = v.Events[:eventsPerPage]
	}
	if l := h.monitor.layout.get(ctx).Value; l != nil {
		v.History = slices.Clone(l.History)
		slices.Reverse(v.History)
	}
	return v, nil
}
