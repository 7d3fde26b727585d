package client

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
)

// Event is a change of the state of a node, as its log has it.
type Event struct {
	At    time.Time         `json:"at"`
	Part  string            `json:"part"`  // peer, disk, layout, role or certificate
	Level string            `json:"level"` // INFO, WARN or ERROR
	What  string            `json:"what"`
	About map[string]string `json:"about,omitempty"`
}

// Events reports the last events of every node, the oldest first, a few hundred at most. after
// has the time of the last event that the caller knows, by node; nil: none.
func (c *Client) Events(ctx context.Context, after map[foci.NodeID]time.Time) ([]ProcessStatus[[]Event], error) {
	snap := c.layout.Load()
	all := make([]ProcessStatus[[]Event], len(snap.Nodes))
	var asked sync.WaitGroup
	for i := range snap.Nodes {
		p, since := &all[i], int64(0)
		p.ID, p.Name = snap.Nodes[i].ID, snap.Nodes[i].Name
		if at, is := after[p.ID]; is {
			since = at.UnixNano()
		}
		asked.Go(func() {
			events := new([]Event)
			if err := c.peer.Ask(ctx, p.ID, status.AskEvents+strconv.FormatInt(since, 10), events); err != nil {
				p.Error = named(snap, err.Error())
				return
			}
			p.Is = events
		})
	}
	asked.Wait()
	return all, ctx.Err()
}

// witnesses is how many nodes are asked for those that do not answer.
const witnesses = 2

// lost says of nodes that do not answer since when, and why, as others remember it.
func (c *Client) lost(ctx context.Context, all []NodeStatus) {
	silent := func(s NodeStatus) bool { return !s.Up }
	if !slices.ContainsFunc(all, silent) {
		return
	}
	asked := 0
	for i := range all {
		var events []Event
		if silent(all[i]) || asked == witnesses {
			continue
		}
		asked++
		if c.peer.Ask(ctx, all[i].ID, status.AskEvents+"0", &events) != nil {
			continue // what it knows is missing
		}
		last := map[string]*Event{} // by peer
		for j := range events {
			last[events[j].About["peer"]] = &events[j]
		}
		for j := range all {
			s := &all[j]
			if e := last[s.Name]; silent(*s) && e != nil && e.About["err"] != "" && e.At.After(s.Lost) {
				s.Lost, s.Error = e.At, e.About["err"]
			}
		}
	}
}
