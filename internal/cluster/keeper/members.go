package keeper

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
)

// reconcileMembers makes one change that brings the Raft membership closer to the list of keepers in the committed
// layout. Only the leader calls it.
func (k *Keeper) reconcileMembers(s *server, r *raft.Raft) time.Duration {
	if term := r.CurrentTerm(); s.caughtUpTerm.Load() != term {
		// Commit the entries left by earlier leaders first.
		if err := awaitFuture(k.ctx, r.Barrier(k.c.Heartbeat)); err != nil {
			return k.c.Heartbeat
		}
		s.caughtUpTerm.Store(term)
	}
	current := s.state.current()
	if current == nil {
		return 0 // A 0.5.0 server has sent a new Raft cluster's membership, but no layout. Keeper.check refuses proposals.
	}
	l, err := k.parsed.layoutOf(current)
	if err != nil {
		return 0 // Keeper.adopt has logged the error
	}
	want, have := l.KeeperIDs(), r.GetConfiguration().Configuration()
	if membersMatch(have, want) && !k.recheckMembers.Swap(false) {
		return 0
	}
	last := r.CommitIndex()
	queried := slices.Clone(want)
	for _, id := range departing(have, want) {
		queried = append(queried, id.node)
	}
	step, who := nextMemberChange(have, want, k.queryNodes(k.ctx, queried), last, k.c.Node)
	k.c.Log.Debug("changing the keepers' Raft membership", "step", step, "server", who.String())
	id, addr := raft.ServerID(who.String()), raft.ServerAddress(who.String())
	s.changing.Store(true)
	defer s.changing.Store(false)
	switch step {
	case stepAdd:
		err = awaitFuture(k.ctx, r.AddNonvoter(id, addr, 0, k.c.Heartbeat))
	case stepPromote:
		err = awaitFuture(k.ctx, r.AddVoter(id, addr, 0, k.c.Heartbeat))
	case stepRemove:
		err = awaitFuture(k.ctx, r.RemoveServer(id, 0, k.c.Heartbeat))
	case stepResign:
		err = awaitFuture(k.ctx, r.LeadershipTransfer())
	default:
		if membersMatch(have, want) {
			return 0
		}
		return k.c.Heartbeat
	}
	if err != nil {
		k.c.Log.Debug("the change of the keepers' Raft membership failed and will be retried", "err", err)
		return k.c.Heartbeat
	}
	k.recheckMembers.Store(true) // recheck the membership immediately
	return k.c.Heartbeat / 10
}

// awaitFuture waits until a Raft future completes or ctx ends. It may be called only once for a future.
//
// Waiting on the future alone would block for as long as the disk is full, and forever if Raft shuts
// down while the request is in one of its queues. A goroutine that did the waiting would leak for the
// same reason. Raft's futures stop waiting when the channel in their exported field ShutdownCh is
// closed, but Raft sets that field only for its own waits. The futures' types are unexported, so
// awaitFuture sets the field by reflection. Only the Error method reads the field.
func awaitFuture(ctx context.Context, f raft.Future) error {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer { // Any other future has already failed.
		abandon := make(chan struct{})
		v.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(abandon))
		defer context.AfterFunc(ctx, func() { close(abandon) })()
	}
	err := f.Error()
	if errors.Is(err, raft.ErrRaftShutdown) && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// membersMatch reports whether the Raft membership is exactly one voter per keeper.
func membersMatch(members raft.Configuration, keepers []foci.NodeID) bool {
	return len(members.Servers) == len(keepers) && !slices.ContainsFunc(keepers, func(n foci.NodeID) bool { return !isVoter(members, n) })
}

// isVoter reports whether the node has exactly one Raft server and that server is a voter.
func isVoter(c raft.Configuration, node foci.NodeID) bool {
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

// nextMemberChange returns the next step from the current Raft members toward exactly one voting server per keeper, and
// the server to which the step applies. The views argument holds the responses of the keepers and the departing
// members, and the committed argument is the leader's commit index.
func nextMemberChange(members raft.Configuration, keepers []foci.NodeID, views []view, committed uint64, self foci.NodeID) (string, serverID) {
	for _, v := range views {
		if v.err != nil || v.generation.IsZero() || !slices.Contains(keepers, v.node) {
			continue
		}
		server := serverID{v.node, v.generation}
		own := serversOf(members, v.node)
		for _, s := range own {
			if old, _ := parseServerID(s.ID); old != server {
				return stepRemove, old // the server has lost its directory, so it cannot vote but still counts toward the majority's size
			}
		}
		switch {
		case len(own) == 0:
			return stepAdd, server
		case own[0].Suffrage != raft.Voter && v.lastIndex >= committed:
			return stepPromote, server
		}
	}
	if slices.ContainsFunc(keepers, func(n foci.NodeID) bool { return !isVoter(members, n) }) {
		return stepNone, serverID{} // keep departing servers until all new ones vote
	}
	step, who := stepNone, serverID{}
	for _, id := range departing(members, keepers) {
		switch {
		case id.node == self:
			step = cmp.Or(step, stepResign)
		case slices.ContainsFunc(views, func(v view) bool { return v.node == id.node && (v.err != nil || v.generation != id.generation) }):
			return stepRemove, id // Removing a working server before this failed one could cost the majority.
		case step != stepRemove:
			step, who = stepRemove, id
		}
	}
	return step, who
}

// departing returns the Raft servers whose nodes are not keepers.
func departing(members raft.Configuration, keepers []foci.NodeID) (all []serverID) {
	for _, s := range members.Servers {
		if id, _ := parseServerID(s.ID); !slices.Contains(keepers, id.node) {
			all = append(all, id)
		}
	}
	return all
}
