package console

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console/meshview"
)

var meshSection = section{Name: "mesh", Title: "Mesh", Path: "/mesh", Group: "Diagnostics"}

// meshHandlers serves the page that draws the links between the members.
type meshHandlers struct {
	ui      *renderer
	viewer  *viewer
	client  *client.Client
	monitor *monitor

	graphs *source[*meshview.Graph]
	last   *meshview.Graph // last is the previous graph. Only the goroutine that polls graphs uses this field.
}

func (h *meshHandlers) route(rt *router) {
	h.graphs = newSource(h.monitor, time.Second, h.poll)
	for _, name := range []string{"mesh-tiles", "mesh-drawing", "mesh-activity", "mesh-link"} {
		rt.fragment(name, h.data)
	}
	rt.page("/mesh", h.show)
}

func (h *meshHandlers) poll(ctx context.Context) (*meshview.Graph, error) {
	began := time.Now()
	if h.last != nil && began.Before(h.last.NextPoll()) {
		return h.last, nil
	}
	reports, nodes, err := pollMembers(ctx, h.monitor, h.client, peer.Mesh, peer.GuestMesh)
	if err != nil {
		return nil, err
	}
	var members []meshview.Member
	for _, r := range reports {
		groups := nodes[r.ID].Groups
		if len(groups) > 0 && h.monitor.peer.Layout().IsAutomatic() {
			groups = []foci.Group{meshview.Automatic}
		}
		if !r.Self {
			members = append(members, meshview.Member{ID: r.ID, Name: r.Name, Groups: groups, Report: r.Is, Error: r.Error})
		}
	}
	h.last = meshview.Build(h.last, members, began)
	return h.last, nil
}

func (h *meshHandlers) data(ctx context.Context, q url.Values) (any, error) {
	if err := h.viewer.mayObserve("the mesh"); err != nil {
		return nil, err
	}
	return newMeshPage(current(h.graphs.get(ctx)), q)
}

func (h *meshHandlers) show(w http.ResponseWriter, r *http.Request) error {
	page, err := h.data(r.Context(), r.URL.Query())
	if err != nil {
		return err
	}
	return h.ui.render(w, r, view{Title: "Mesh", Nav: "mesh", Template: "mesh", Data: page})
}

// meshPage is the data of the mesh page and of its fragments.
type meshPage struct {
	*meshview.Graph       // Graph is nil while there is no current graph.
	Err             error // Err is the error of the last poll.
	Filter          meshview.Filter
	From, To        *meshview.Node // From and To are the ends of the selected link, or nil.
	query           url.Values
}

func newMeshPage(r reading[*meshview.Graph], q url.Values) (*meshPage, error) {
	p := &meshPage{Graph: r.Value, Err: r.Err, query: q}
	if text := q.Get("table"); text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, invalidf("table %.80q: want the number of a route table", text)
		}
		p.Filter.Table = new(foci.Table(n))
	}
	if text := q.Get("class"); text != "" {
		if p.Filter.Class = new(foci.Class); p.Filter.Class.UnmarshalText([]byte(text)) != nil {
			return nil, invalidf("class %.80q: want ping, state, reg, bulk or recovery", text)
		}
	}
	if v := q.Get("view"); v != "" && v != "picture" && v != "matrix" {
		return nil, invalidf("view %.80q: want picture or matrix", v)
	}
	if p.Graph != nil && q.Get("from") != "" && q.Get("to") != "" {
		if from, to := p.Node(q.Get("from")), p.Node(q.Get("to")); from != nil && to != nil && from != to {
			p.From, p.To = from, to
		}
	}
	return p, nil
}

// Query returns a parameter of the page's query.
func (p *meshPage) Query(name string) string { return p.query.Get(name) }

// With returns the page's address with the given pairs of name and value replaced.
func (p *meshPage) With(pairs ...any) string {
	var all []any
	for _, name := range []string{"view", "table", "class", "from", "to"} {
		var value any = p.query.Get(name)
		for i := 0; i+1 < len(pairs); i += 2 {
			if pairs[i] == name {
				value = pairs[i+1]
			}
		}
		all = append(all, name, value)
	}
	return link("/mesh", all...)
}

// View returns "picture" or "matrix".
func (p *meshPage) View() string {
	switch {
	case p.query.Get("view") != "":
		return p.query.Get("view")
	case len(p.Nodes) > meshview.MaxPictureNodes:
		return "matrix"
	}
	return "picture"
}

// Classes returns all classes.
func (*meshPage) Classes() (all []foci.Class) {
	for c := range foci.NumClasses {
		all = append(all, c)
	}
	return all
}

// Selected reports whether the link between two nodes is selected, in either direction.
func (p *meshPage) Selected(a, b *meshview.Node) bool {
	return a == p.From && b == p.To || a == p.To && b == p.From
}

// TabStop reports whether the Tab key stops at a cell of the matrix. The only stop is the selected
// cell, or else the first cell.
func (p *meshPage) TabStop(from, to *meshview.Node) bool {
	if p.From != nil {
		return from == p.From && to == p.To
	}
	return from == p.Nodes[0] && to == p.Nodes[1]
}

// Directions returns both directions of the selected link.
func (p *meshPage) Directions() []*meshview.Link {
	return []*meshview.Link{p.Link(p.From, p.To), p.Link(p.To, p.From)}
}
