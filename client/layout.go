package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
)

// LayoutStatus is the layout: which backend stores what, and which nodes decide on the
// next layout.
type LayoutStatus struct {
	Cluster       string          `json:"cluster"`
	Epoch         foci.Epoch      `json:"epoch"`
	DefaultGroups []foci.Group    `json:"default_groups"`
	Keepers       []KeeperStatus  `json:"keepers"`
	Nodes         []LayoutNode    `json:"nodes"`
	Backends      []LayoutBackend `json:"backends"`
	Moves         []MoveReport    `json:"moves"`
	History       []LayoutEvent   `json:"history"` // the last changes, oldest first
	Text          []byte          `json:"-"`       // the layout as nodes keep it, in JSON
}

// KeeperStatus is one of the nodes that decide on the next layout. A majority of them must
// be up for a change.
type KeeperStatus struct {
	ID     foci.NodeID `json:"id"`
	Name   string      `json:"name"`
	Up     bool        `json:"up"`
	Joined bool        `json:"joined"` // it has a copy of the log of layouts, and votes
	Leader bool        `json:"leader"`
}

// LayoutNode is a node of the layout.
type LayoutNode struct {
	ID      foci.NodeID `json:"id"`
	Name    string      `json:"name"`
	Addrs   []string    `json:"addrs"`
	Leaving bool        `json:"leaving,omitempty"` // it is removed once its backends are empty
}

// LayoutBackend is a backend of the layout.
type LayoutBackend struct {
	ID     foci.BackendID `json:"id"`
	Node   foci.NodeID    `json:"node"`
	Name   string         `json:"name"` // of the node
	Group  foci.Group     `json:"group"`
	Weight uint32         `json:"weight"`
	Dir    string         `json:"dir,omitempty"` // if the layout gives it one
	Share  float64        `json:"share"`         // of its group's objects; 0 to 1
}

// MoveReport is a backend that takes over a part of what its group stores.
type MoveReport struct {
	Backend foci.BackendID `json:"backend"`
	Node    string         `json:"node,omitempty"` // its name; only in a LayoutStatus
	Group   foci.Group     `json:"group"`
	Share   float64        `json:"share,omitempty"`   // of the group's objects; only in a LayoutStatus
	Lost    bool           `json:"lost,omitempty"`    // its former directory is: it takes over all that it had
	Merging bool           `json:"merging,omitempty"` // it owns the part, and does not vote there yet; false: it copies
	Began   time.Time      `json:"began,omitzero"`    // or began again, when its node started; zero: it has not
	Objects int64          `json:"objects"`           // brought since then
	Why     string         `json:"why,omitempty"`     // what it waits for
}

// Layout returns the layout of a node that can be reached, with the progress of its moves.
func (c *Client) Layout(ctx context.Context) (*LayoutStatus, error) {
	var s status.Layout
	var parsed *layout.Layout
	err := c.anyNode(func(n foci.NodeID) error {
		s = status.Layout{}
		err := c.peer.Ask(ctx, n, status.AskLayout, &s)
		if err == nil {
			parsed, err = layout.Parse(s.Layout)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	snap, err := layout.NewSnapshot(parsed)
	if err != nil {
		return nil, err
	}
	out := describeLayout(snap, &s)
	if out.Text, err = parsed.Marshal(); err != nil {
		return nil, err
	}
	c.addProgress(ctx, out, snap)
	return out, nil
}

// anyNode asks one node after the other, reachable ones first, until one has answered.
func (c *Client) anyNode(ask func(foci.NodeID) error) error {
	var near, far []foci.NodeID
	for _, n := range c.layout.Load().Nodes {
		if l := c.peer.Paths().Link(n.ID); l != nil && l.Up() {
			near = append(near, n.ID)
		} else {
			far = append(far, n.ID)
		}
	}
	var first error
	for _, n := range append(near, far...) {
		err := ask(n)
		k := foci.KindOf(err)
		if err == nil || peer.Answered(err) && k != foci.NotReady || k != foci.Unreachable && !k.NotApplied() {
			return err
		}
		first = cmp.Or(first, err)
	}
	return first
}

func describeLayout(l *layout.Snapshot, s *status.Layout) *LayoutStatus {
	out := &LayoutStatus{Cluster: l.Cluster, Epoch: l.Epoch, DefaultGroups: l.DefaultGroups, Moves: []MoveReport{}}
	for _, k := range s.Keepers {
		out.Keepers = append(out.Keepers, KeeperStatus{ID: k.Node, Name: nameIn(l, k.Node), Up: k.Up, Joined: k.Joined, Leader: k.Node == s.Leader})
	}
	for i := range l.Nodes {
		n := LayoutNode{ID: l.Nodes[i].ID, Name: l.Nodes[i].Name, Leaving: l.Nodes[i].Leaving}
		for _, a := range l.Nodes[i].Addrs {
			n.Addrs = append(n.Addrs, a.String())
		}
		out.Nodes = append(out.Nodes, n)
	}
	for _, e := range l.History {
		out.History = append(out.History, LayoutEvent{Epoch: e.Epoch, Lineage: int(e.Epoch / layout.Span), Time: e.Time, Why: e.Why})
	}
	shares := sharesOf(l)
	for i := range l.Backends {
		b := &l.Backends[i]
		out.Backends = append(out.Backends, LayoutBackend{ID: b.ID, Node: b.Node, Name: nameIn(l, b.Node), Group: b.Group, Weight: b.Weight, Dir: b.Dir, Share: shares[b.ID]})
	}
	return out
}

// sharesOf is the part of its group's objects that each backend owns.
func sharesOf(l *layout.Snapshot) map[foci.BackendID]float64 {
	shares := map[foci.BackendID]float64{}
	for g := range l.Ring.Groups() {
		for o, share := range l.Ring.Shares(g) {
			shares[o.Backend] = share
		}
	}
	return shares
}

// addProgress lists the moves, as the nodes of their backends report them.
func (c *Client) addProgress(ctx context.Context, s *LayoutStatus, l *layout.Snapshot) {
	reports := map[foci.NodeID]*ProcessStatus[NodeReport]{}
	if len(l.Moves) > 0 {
		for _, p := range askAll[NodeReport](ctx, c, l, status.AskNode) {
			reports[p.ID] = &p
		}
	}
	for i := range l.Moves {
		m := &l.Moves[i]
		r := MoveReport{Backend: m.To, Group: m.Group, Merging: m.Switched != 0, Lost: !m.Birth.IsZero()}
		p := reports[l.Backend(m.To).Node]
		if p.Is == nil {
			r.Why = "its node does not answer: " + p.Error
		} else if j := slices.IndexFunc(p.Is.Moves, func(r MoveReport) bool { return r.Backend == m.To }); j >= 0 {
			r = p.Is.Moves[j]
		}
		r.Node, r.Share = p.Name, m.Fraction()
		s.Moves = append(s.Moves, r)
	}
}

// LayoutChange is a change of which backend stores what. Objects then move by themselves,
// and can be read and written meanwhile. Either one of Cancel, GiveUp and Refill is set, or any
// of the other fields.
type LayoutChange struct {
	AddNodes    []NewNode
	AddBackends []NewBackend
	Remove      []foci.BackendID          // their content moves to the other backends of their groups first
	RemoveNodes []foci.NodeID             // with all their backends
	Weights     map[foci.BackendID]uint32 // new ones; a backend's load is in proportion
	Redraw      []foci.BackendID          // they get other places on the ring: other objects

	Cancel foci.BackendID // end the move to it, and those of the same change in its group, unless it merges
	GiveUp foci.BackendID // it will never return: those that take over from it go on with what they and other groups have
	Refill foci.BackendID // fill its directory, which is new, from the other groups
	// AcceptLoss lets Refill begin although buckets have no other group, and end, also if it
	// has begun, although most groups have lost what they had: that is gone.
	AcceptLoss bool

	Why string // for the history of the layout; up to 200 bytes
}

// NewNode is a node that joins the layout. It runs already.
type NewNode struct {
	ID    foci.NodeID
	Name  string   // for people; unique
	Addrs []string // host:port:family-table
}

// NewBackend is a backend that is added to a node.
type NewBackend struct {
	Node   foci.NodeID
	Group  foci.Group
	Dir    string // empty: a free configured one, or one in the node's own directory
	Weight uint32 // 0: 100
}

// LayoutPlan is what a change of the layout moves.
type LayoutPlan struct {
	Epoch     foci.Epoch `json:"epoch"` // of the layout with the change
	Transfers []Transfer `json:"transfers"`
}

// Transfer is what one backend takes over from another.
type Transfer struct {
	Group   foci.Group     `json:"group"`
	From    foci.BackendID `json:"from"` // To itself: its content is lost, and comes from the other groups
	To      foci.BackendID `json:"to"`
	Share   float64        `json:"share"`   // of the group's objects; 0 to 1
	Objects uint64         `json:"objects"` // an estimate, as is Bytes
	Bytes   uint64         `json:"bytes"`
}

// PlanLayout checks a change of the layout and returns what it would move.
func (c *Client) PlanLayout(ctx context.Context, ch *LayoutChange) (*LayoutPlan, error) {
	return c.changeLayout(ctx, ch, true)
}

// ChangeLayout changes the layout. It needs the right of an administrator, and a majority of
// the keepers. When it returns the moves have begun; [Client.Layout] shows them. Changes
// that several clients make at once are made one after the other, each from the newest
// layout. After an error of kind OutcomeUnknown, look at the layout.
func (c *Client) ChangeLayout(ctx context.Context, ch *LayoutChange) (*LayoutPlan, error) {
	return c.changeLayout(ctx, ch, false)
}

func (c *Client) changeLayout(ctx context.Context, ch *LayoutChange, plan bool) (*LayoutPlan, error) {
	q, err := ch.request()
	if err != nil {
		return nil, err
	}
	var done *status.Change
	ask := func(n foci.NodeID) (err error) {
		done, err = c.peer.ChangeLayout(ctx, n, q, plan)
		return err
	}
	if n := c.concerned(ch); n.IsZero() {
		err = c.anyNode(ask)
	} else {
		err = ask(n)
	}
	if err != nil {
		return nil, err
	}
	return c.estimate(ctx, done), nil
}

// concerned is the node that must judge a change, because only it knows its directories;
// zero: any node can.
func (c *Client) concerned(ch *LayoutChange) (n foci.NodeID) {
	l := c.layout.Load()
	if b := l.Backend(ch.Refill); b != nil {
		return b.Node
	}
	if len(ch.AddBackends) > 0 && l.Node(ch.AddBackends[0].Node) != nil {
		return ch.AddBackends[0].Node
	}
	return n
}

// request draws the identities of what is added, so that a request that arrives twice
// adds nothing twice.
func (ch *LayoutChange) request() (*status.ChangeRequest, error) {
	q := &status.ChangeRequest{Cancel: ch.Cancel, GiveUp: ch.GiveUp, Refill: ch.Refill, AcceptLoss: ch.AcceptLoss, Why: cmp.Or(ch.Why, "a client in Go")}
	q.Remove, q.RemoveNodes, q.Weights, q.Redraw = ch.Remove, ch.RemoveNodes, ch.Weights, ch.Redraw
	for _, n := range ch.AddNodes {
		added := layout.Node{ID: n.ID, Name: n.Name}
		for _, text := range n.Addrs {
			a, err := route.ParseAddress(text)
			if err != nil {
				return nil, err
			}
			added.Addrs = append(added.Addrs, a)
		}
		q.AddNodes = append(q.AddNodes, added)
	}
	for _, b := range ch.AddBackends {
		id, err := foci.NewUUID(rand.Reader)
		if err != nil {
			return nil, err
		}
		q.AddBackends = append(q.AddBackends, layout.Backend{ID: id, Node: b.Node, Group: b.Group, Dir: b.Dir, Weight: b.Weight})
	}
	return q, nil
}

// estimate adds to what moves how much that is, by what backends report of themselves.
func (c *Client) estimate(ctx context.Context, done *status.Change) *LayoutPlan {
	p := &LayoutPlan{Epoch: done.Epoch, Transfers: []Transfer{}}
	if len(done.Transfers) == 0 {
		return p
	}
	l := c.layout.Load()
	share := sharesOf(l)
	var all BackendReport // of the whole ring, together
	var rings float64
	for _, n := range askAll[NodeReport](ctx, c, l, status.AskNode) {
		if n.Is == nil {
			continue
		}
		for _, b := range n.Is.Backends {
			all.Objects, all.Bytes, rings = all.Objects+b.Objects, all.Bytes+b.Bytes, rings+share[b.ID]
		}
	}
	for _, t := range done.Transfers {
		out := Transfer{Group: t.Group, From: t.From, To: t.To, Share: t.Fraction}
		if rings > 0 {
			out.Objects, out.Bytes = uint64(float64(all.Objects)*t.Fraction/rings), uint64(float64(all.Bytes)*t.Fraction/rings)
		}
		p.Transfers = append(p.Transfers, out)
	}
	return p
}
