package console

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const (
	watchInterval = time.Second      // watchInterval is the time between rounds while a page is open.
	idleInterval  = 15 * time.Second // idleInterval is the time between rounds otherwise. These rounds feed the charts.
)

// nodeWatch polls the nodes in rounds. A new round starts even if the previous round is still waiting
// for a hung node, so the other nodes are polled at a steady rate.
type nodeWatch struct {
	*monitor

	mu    sync.Mutex
	known map[foci.NodeID]watched // guarded by mu
}

// watched is the latest status of a node.
type watched struct {
	status peer.NodeStatus
	round  int       // round is the number of the round that produced status.
	seen   time.Time // seen is when the node last responded, or zero.
}

func (m *monitor) watchNodes() {
	w := &nodeWatch{monitor: m, known: map[foci.NodeID]watched{}}
	for round := 1; m.ctx.Err() == nil; round++ {
		m.running.Go(func() { w.poll(round) })
		if pause(m.ctx, watchInterval, nil); !m.nodes.inDemand() {
			pause(m.ctx, idleInterval-watchInterval, m.nodes.wake)
		}
	}
}

// poll runs one round.
func (w *nodeWatch) poll(round int) {
	ctx, cancel := context.WithTimeout(w.ctx, pollTimeout)
	defer cancel()
	var epoch foci.Epoch
	for n := range peer.NodeStates(ctx, w.client) {
		if w.ctx.Err() != nil {
			return
		}
		if n.Up {
			epoch = max(epoch, n.Node.Epoch)
		} else if ctx.Err() != nil {
			n.Error = "the node did not respond within " + formatDuration(pollTimeout)
		}
		// The same failure arrives with and without this prefix, which would make the text flicker.
		n.Error = strings.TrimPrefix(n.Error, "node "+n.Name+": no channel: ")
		if w.record(round, n) {
			w.publish()
			w.urgent.notify()
		}
	}
	// A node client can be an S3 gateway. Node clients are polled only while a page needs them.
	w.history.add(time.Now(), slices.Concat(w.publish(), current(w.guests.peek()).Value))
	if epoch > w.peer.Layout().Epoch { // Nodes do not push layouts to a transport client.
		_ = w.peer.AwaitLayout(w.ctx, epoch, w.peer.Now()+pollTimeout) // The next round tries again.
	}
}

// record stores a node's status, unless a later round has already done so. It reports whether the node
// has gone down or come back.
func (w *nodeWatch) record(round int, n peer.NodeStatus) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	last, known := w.known[n.ID]
	if last.round > round {
		return false
	}
	if n.Up {
		last.seen = time.Now()
	} else {
		n.Lost = last.seen
	}
	w.known[n.ID] = watched{status: n, round: round, seen: last.seen}
	return known && last.status.Up != n.Up
}

// publish passes the status of the layout's nodes to the pages, and forgets removed nodes. A new node is
// omitted until it has responded or timed out.
func (w *nodeWatch) publish() []peer.NodeStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.peer.Layout()
	all := make([]peer.NodeStatus, 0, len(l.Nodes))
	for i := range l.Nodes {
		if n, ok := w.known[l.Nodes[i].ID]; ok {
			all = append(all, n.status)
		}
	}
	maps.DeleteFunc(w.known, func(id foci.NodeID, _ watched) bool { return l.Node(id) == nil })
	w.nodes.set(all, nil) // Holding mu keeps an older list from replacing a newer list.
	return all
}
