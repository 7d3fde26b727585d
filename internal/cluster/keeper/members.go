package keeper

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
)

// reconcileMembers makes one Raft membership change toward the keepers of the committed
// layout. Only the leader calls it.
func (k *Keeper) reconcileMembers(s *server, r *raft.Raft) time.Duration {
	if term := r.CurrentTerm(); s.caughtUp.Load() != term {
		// Commit the entries left by earlier leaders first.
		if err := finish(k.ctx, r.Barrier(k.c.Heartbeat)); err != nil {
			return k.c.Heartbeat
		}
		s.caughtUp.Store(term)
	}
	now := s.state.present()
	l, err := now.layout()
	if err != nil {
		return 0 // adopt has logged the error
	}
	want, have := l.KeeperIDs(), r.GetConfiguration().Configuration()
	if settled(have, want) && !k.news.Swap(false) {
		return 0
	}
	last := r.CommitIndex()
	step, who := plan(have, want, k.survey(k.ctx, want), last, k.c.Node)
	k.c.Log.Debug("changing the keepers' Raft membership", "step", step, "server", who.String())
	id, addr := raft.ServerID(who.String()), raft.ServerAddress(who.String())
	s.changing.Store(true)
	defer s.changing.Store(false)
	switch step {
	case stepAdd:
		err = finish(k.ctx, r.AddNonvoter(id, addr, 0, k.c.Heartbeat))
	case stepPromote:
		err = finish(k.ctx, r.AddVoter(id, addr, 0, k.c.Heartbeat))
	case stepRemove:
		err = finish(k.ctx, r.RemoveServer(id, 0, k.c.Heartbeat))
	case stepResign:
		err = finish(k.ctx, r.LeadershipTransfer())
	default:
		if settled(have, want) {
			return 0
		}
		return k.c.Heartbeat
	}
	if err != nil {
		k.c.Log.Debug("the change of the keepers' Raft membership failed and will be retried", "err", err)
		return k.c.Heartbeat
	}
	k.news.Store(true) // recheck the membership immediately
	return k.c.Heartbeat / 10
}

// finish waits for a future or for ctx to end. Raft's futures alone would block
// for as long as the disk is full.
func finish(ctx context.Context, f raft.Future) error {
	result := make(chan error, 1)
	go func() { result <- f.Error() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// settled reports whether the Raft membership is exactly one voter per keeper.
func settled(have raft.Configuration, want []foci.NodeID) bool {
	return len(have.Servers) == len(want) && !slices.ContainsFunc(want, func(n foci.NodeID) bool { return !votes(have, n) })
}

// votes reports whether the node has exactly one Raft server and that server is a voter.
func votes(c raft.Configuration, node foci.NodeID) bool {
	own := serversOf(c, node)
	return len(own) == 1 && own[0].Suffrage == raft.Voter
}

// These are the steps of a Raft membership change. The leader takes one step at a time.
const (
	stepNone    = ""
	stepAdd     = "add"
	stepPromote = "promote"
	stepRemove  = "remove"
	stepResign  = "resign" // transfer leadership, so that the next leader can remove this server
)

// plan returns the next membership change toward one voter for each node in the want argument. The
// views argument holds the responses of those nodes, and committed is the leader's commit index.
func plan(have raft.Configuration, want []foci.NodeID, views []view, committed uint64, self foci.NodeID) (string, serverID) {
	for _, v := range views {
		if v.err != nil || v.birth.IsZero() {
			continue
		}
		now := serverID{v.node, v.birth}
		own := serversOf(have, v.node)
		for _, s := range own {
			if old, _ := parseServerID(s.ID); old != now {
				return stepRemove, old // the server's directory is lost, so the server only makes the required majority larger
			}
		}
		switch {
		case len(own) == 0:
			return stepAdd, now
		case own[0].Suffrage != raft.Voter && v.last >= committed:
			return stepPromote, now
		}
	}
	if slices.ContainsFunc(want, func(n foci.NodeID) bool { return !votes(have, n) }) {
		return stepNone, serverID{} // keep departing servers until all new ones vote
	}
	resign := false
	for _, s := range have.Servers {
		switch id, _ := parseServerID(s.ID); {
		case slices.Contains(want, id.node):
		case id.node == self:
			resign = true
		default:
			return stepRemove, id
		}
	}
	if resign {
		return stepResign, serverID{}
	}
	return stepNone, serverID{}
}
