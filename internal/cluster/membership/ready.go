package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/foci-store/foci"
)

// settleTime is how long Ready waits for the remaining links after the first link is up, so that the first operations
// can reach those nodes too.
const settleTime = time.Second

// Ready waits until the process has a layout and a link to some node. It then waits until the other nodes have been
// tried, but for at most settleTime. It fails immediately if every seed was tried and is unreachable, or if no node has
// an address in our route tables.
func (m *Members) Ready(ctx context.Context) error {
	var settled <-chan time.Time
	poll := time.NewTicker(20 * time.Millisecond) // poll, because dial failures send no notification
	defer poll.Stop()
	for {
		change := m.view.change()
		err := m.view.seedsError()
		up, tried := m.linked()
		switch {
		case up && tried:
			return m.checkTables()
		case up && settled == nil:
			settled = time.After(settleTime)
		case err != nil:
			return err
		}
		select {
		case <-change:
		case <-poll.C:
		case <-settled:
			return m.checkTables()
		case <-ctx.Done():
			return foci.Errorf(foci.Unreachable, "no node sent its layout in time: %w", context.Cause(ctx))
		}
	}
}

// linked reports whether a link to a node of the layout is up, and whether all
// nodes have been tried. With Config.Stay any link counts, because a member
// that stores nothing can relay the requests.
func (m *Members) linked() (up, tried bool) {
	l := m.Layout()
	if l == nil {
		return false, false
	}
	tried = true
	if m.cfg.Stay && len(m.peersUp(1)) > 0 {
		up = true
	}
	for i := range l.Nodes {
		switch k := m.mesh.Peer(l.Nodes[i].ID); {
		case k == nil:
		case k.Up():
			up = true
		case k.Stats().Failures == 0:
			tried = false
		}
	}
	return up, tried
}

// checkTables returns NoRoute if no other node has an address in our route tables. This can happen even
// after the process has fetched a layout, because seeds are dialed regardless of their route table.
func (m *Members) checkTables() error {
	l := m.Layout()
	others := 0
	for i := range l.Nodes {
		id := l.Nodes[i].ID
		if id == m.cfg.Node {
			continue
		}
		if len(m.view.usable(id, layoutPlacement(l, id))) > 0 {
			return nil
		}
		others++
	}
	if others == 0 {
		return nil
	}
	return &foci.Error{
		Kind: foci.NoRoute, Msg: fmt.Sprintf("no node has an address in the route tables that this process uses, %v", m.OwnTables()),
		Fix: "list the route tables with foci route, and select one with --tables",
	}
}
