package peer

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// Events returns the recent events of every node, oldest first, at most a few hundred per node. To
// get only new events, pass a map with the time of the last event seen from each node. The map may
// be nil.
func Events(ctx context.Context, c Owner, lastSeen map[foci.NodeID]time.Time) ([]ProcessStatus[[]report.Event], error) {
	self := Of(c)
	snap := self.Layout()
	all := make([]ProcessStatus[[]report.Event], len(snap.Nodes))
	var asked sync.WaitGroup
	for i := range snap.Nodes {
		p, since := &all[i], int64(0)
		p.ID, p.Name = snap.Nodes[i].ID, snap.Nodes[i].Name
		if at, is := lastSeen[p.ID]; is {
			since = at.UnixNano()
		}
		asked.Go(func() {
			events := new([]report.Event)
			if err := self.Ask(ctx, p.ID, status.AskEvents+strconv.FormatInt(since, 10), events); err != nil {
				p.Error, p.ClockRefused = WithNodeNames(snap, err.Error()), handshake.IsClockRefusal(err)
				return
			}
			p.Is = events
		})
	}
	asked.Wait()
	return all, ctx.Err()
}

// maxEventSources is how many live nodes are asked about the nodes that do not respond.
const maxEventSources = 2

// addLossReasons fills in when and why each unresponsive node was lost, using the events of live nodes.
func addLossReasons(ctx context.Context, c Owner, all []NodeStatus) {
	silent := func(s NodeStatus) bool { return !s.Up }
	if !slices.ContainsFunc(all, silent) {
		return
	}
	asked := 0
	for i := range all {
		var events []report.Event
		if silent(all[i]) || asked == maxEventSources {
			continue
		}
		asked++
		if Of(c).Ask(ctx, all[i].ID, status.AskEvents+"0", &events) != nil {
			continue // The report omits this node's events.
		}
		last := map[string]*report.Event{} // by peer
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
