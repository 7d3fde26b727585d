package keeper

import (
	"context"
	"log/slog"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestBusyLeaderDoesNotHideACommit loses the response to a proposal, and lets the leader refuse the next attempts.
// Busy would make the client repeat a change that has been applied.
func TestBusyLeaderDoesNotHideACommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, planned(t, 3))
		from := c.nodes[0]
		c.adopt(c.change(from), c.nodes...)
		var attempts, refusals int
		call := func(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error) {
			if q[0] != kindPropose {
				return c.net.call(from.id, to, ctx, q)
			}
			attempts++
			if attempts > 1 && attempts <= 1+refusals {
				return refused(foci.Errorf(foci.Busy, "the keepers are electing a leader")).Append(nil), nil
			}
			response, err := c.net.call(from.id, to, ctx, q)
			if attempts == 1 {
				return nil, context.DeadlineExceeded
			}
			return response, err
		}
		proposer := Start(Config{
			FS: vfs.NewCrashable(), Dir: "/data", Node: foci.NodeID{0xff}, Log: slog.New(slog.DiscardHandler), Heartbeat: beat,
			Host: fakeHost{layout: from.layout.Load, call: call, adopt: func(*layout.Layout) {}},
		})
		defer proposer.Close()
		propose := func(busy int) error {
			attempts, refusals = 0, busy
			next := from.next()
			err := proposer.Propose(t.Context(), next.Epoch-1, next)
			c.adopt(next.Epoch, c.nodes...)
			return err
		}
		if err := propose(2); err != nil {
			t.Errorf("with a leader that is busy for a moment: %v", err)
		}
		if err := propose(80); err != nil { // The proposer makes ten attempts in each heartbeat interval.
			t.Errorf("with a leader that recovers after eight heartbeats: %v", err)
		}
		if err := propose(1 << 20); foci.KindOf(err) != foci.OutcomeUnknown {
			t.Errorf("with a leader that stays busy: %v, want an unknown outcome", err)
		}
	})
}

func TestOnlyTheCommittedEpochIsCurrent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, planned(t, 3))
		epoch := c.change(c.nodes[0])
		c.adopt(epoch, c.nodes...)
		leader := c.leader(c.nodes...)
		for _, n := range c.nodes {
			if !n.k.IsCurrent(t.Context(), epoch) || n.k.IsCurrent(t.Context(), epoch-1) {
				t.Errorf("node %v does not report exactly epoch %d as current", n.id, epoch)
			}
		}
		c.net.partition(func(from, to foci.NodeID) bool { return from == leader.id || to == leader.id })
		if leader.k.IsCurrent(t.Context(), epoch) {
			t.Error("a leader without a majority has confirmed its epoch")
		}
	})
}
