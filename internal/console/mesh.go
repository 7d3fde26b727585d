package console

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/console/meshview"
	"github.com/foci-store/foci/internal/console/txnview"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// maxReadingAge is the age from which a reading is not shown. It is longer than the slowest poll.
const maxReadingAge = 10 * time.Second

func (s *Server) routeMesh() {
	var last *meshview.Graph // Only the source's goroutine uses last.
	graphs := newSource(s.monitor, time.Second, func(ctx context.Context) (*meshview.Graph, error) {
		began := time.Now()
		if last != nil && began.Before(last.NextPoll()) {
			return last, nil
		}
		reports, nodes, err := pollMembers(ctx, s.monitor, s.client.Mesh, s.client.GuestMesh)
		if err != nil {
			return nil, err
		}
		var members []meshview.Member
		for _, r := range reports {
			if !r.Self {
				members = append(members, meshview.Member{ID: r.ID, Name: r.Name, Groups: nodes[r.ID].Groups, Report: r.Is, Error: r.Error})
			}
		}
		last = meshview.Build(last, members, began)
		return last, nil
	})
	data := func(ctx context.Context, q url.Values) (any, error) {
		if err := s.mayObserve("the mesh"); err != nil {
			return nil, err
		}
		return newMeshPage(current(graphs.get(ctx)), q)
	}
	for _, name := range []string{"mesh-tiles", "mesh-drawing", "mesh-activity", "mesh-link"} {
		s.fragment(name, data)
	}
	s.page("/mesh", func(w http.ResponseWriter, r *http.Request) error {
		page, err := data(r.Context(), r.URL.Query())
		if err != nil {
			return err
		}
		return s.render(w, r, view{Title: "Mesh", Nav: "mesh", Template: "mesh", Data: page})
	})
}

// current removes the value of a reading that does not describe the present, because the last poll failed
// or the source was idle. The first poll after a pause takes seconds if a node hangs, and the page
// must not show the healthy cluster of an hour ago meanwhile.
func current[T any](r reading[T]) reading[T] {
	if time.Since(r.At) > maxReadingAge {
		return reading[T]{}
	}
	if r.Err != nil {
		return reading[T]{Err: r.Err, At: r.At}
	}
	return r
}

// mayObserve returns an error if the nodes would refuse to report other clients' activity.
func (s *Server) mayObserve(what string) error {
	if s.rights.Allows(rights.Read, "") {
		return nil
	}
	return foci.Errorf(foci.Denied, "showing %s needs the right to read all buckets, because the page reveals other clients' activity", what)
}

// reportsFunc is a method of the client that requests a report from several processes.
type reportsFunc[T any] func(context.Context) ([]client.ProcessStatus[T], error)

// pollMembers requests a report from the nodes and from the node clients at the same time. It also
// returns what the monitor knows about each node. A member that does not respond in time has a
// report with an error. A node that was added to the layout a moment ago is left out.
func pollMembers[T any](ctx context.Context, m *monitor, ofNodes, ofGuests reportsFunc[T]) ([]client.ProcessStatus[T], map[foci.NodeID]client.NodeStatus, error) {
	var guests []client.ProcessStatus[T]
	var asked sync.WaitGroup
	asked.Go(func() { guests, _ = ofGuests(ctx) }) // The only error is the end of ctx.
	asked.Go(func() { m.guests.get(ctx) })
	asked.Go(func() { m.nodes.get(ctx) })
	nodes, err := partial(ofNodes)(ctx)
	asked.Wait()
	if err != nil {
		return nil, nil, err
	}
	if updated := m.nodes.updated.wait(); m.nodes.peek().Loading() {
		pause(m.ctx, pollTimeout, updated)
	}
	known := map[foci.NodeID]client.NodeStatus{}
	for _, n := range m.nodes.peek().Value {
		known[n.ID] = n
	}
	var all []client.ProcessStatus[T]
	for _, r := range nodes {
		if _, found := known[r.ID]; found || r.Self {
			all = append(all, r)
		}
	}
	names := m.memberNames()
	for _, r := range guests {
		r.Name = names.Of(r.ID)
		all = append(all, r)
	}
	return all, known, nil
}

// memberNames returns the names of the layout's nodes, and of the node clients that the monitor knows.
func (m *monitor) memberNames() txnview.Names {
	names := txnview.Names{}
	for _, g := range m.guests.peek().Value {
		names[g.ID] = g.Name
	}
	for _, n := range m.peer.Layout().Nodes {
		names[n.ID] = n.Name
	}
	return names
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
