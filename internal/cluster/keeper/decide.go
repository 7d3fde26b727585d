package keeper

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// The outcomes of a proposal.
const (
	outcomeCommitted = 1 + iota
	outcomeRefused
	outcomeNoLeader // the node is not the leader; nothing changed
	outcomeWait     // the leader is busy with other proposals; nothing changed
	outcomeUnknown  // leadership was lost or the commit timed out
)

// proposalResult is the leader's response to a proposed layout change.
type proposalResult struct {
	outcome        byte
	kind           foci.Kind // kind and the four texts describe the error if the outcome is outcomeRefused
	msg, fix       string
	field, command string
	currentLayout  []byte // the current layout, if the proposal was based on an older one
	hasLost        bool   // hasLost reports that another proposal has taken the proposed epoch, so no attempt of this proposal was committed.
}

const maxText = 512 // maximum length of an error text, in bytes

// Append implements [codec.Message].
func (v *proposalResult) Append(b []byte) []byte {
	b = append(b, v.outcome, byte(v.kind))
	for _, text := range []string{v.msg, v.fix, v.field, v.command} {
		b = codec.AppendString(b, text[:min(len(text), maxText)])
	}
	return codec.AppendBool(codec.AppendBytes(b, v.currentLayout), v.hasLost)
}

// Decode implements [codec.Message].
func (v *proposalResult) Decode(r *codec.Reader) {
	v.outcome, v.kind = r.U8(), foci.Kind(r.U8())
	v.msg, v.fix = r.String(maxText), r.String(maxText)
	v.field, v.command = r.String(maxText), r.String(maxText)
	v.currentLayout, v.hasLost = r.Bytes(layout.MaxSize+1), r.Bool()
	if v.outcome < outcomeCommitted || v.outcome > outcomeUnknown || v.kind >= foci.NumKinds {
		r.Fail()
	}
}

func refused(err error) *proposalResult {
	v := &proposalResult{outcome: outcomeRefused, kind: foci.KindOf(err), msg: err.Error(), field: foci.FieldOf(err), command: foci.CommandOf(err)}
	var e *foci.Error
	if errors.As(err, &e) && e.Msg != "" {
		v.msg, v.fix = e.Msg, e.Fix
	}
	if v.fix != "" {
		v.command = e.Command
	}
	return v
}

// handleProposal validates a proposed layout and commits it to the Raft log. It is the
// leader's side of [Keeper.Propose].
func (k *Keeper) handleProposal(ctx context.Context, c *change, insists bool) *proposalResult {
	s := k.server.Load()
	if s == nil || !s.leads() {
		return &proposalResult{outcome: outcomeNoLeader}
	}
	if !k.turns.take(ctx, insists, k.c.Heartbeat) {
		return &proposalResult{outcome: outcomeWait}
	}
	defer k.turns.release()
	v := k.decide(ctx, s, c)
	if insists {
		var reserved time.Duration
		if v.kind == foci.StaleLayout {
			reserved = leaderWaitHeartbeats * k.c.Heartbeat
		}
		k.turns.reserve(reserved)
	}
	return v
}

// decide commits or refuses a proposal.
func (k *Keeper) decide(ctx context.Context, s *server, c *change) *proposalResult {
	// An outdated proposal would cost an fsync on every keeper, only to be rejected by state.Apply.
	if s.epoch() > c.base {
		return s.outdated(c)
	}
	entry := c.Append(nil)
	c.text = entry[len(entry)-len(c.text):]                  // The cache keeps the text, and the request's memory may be reused.
	next, err := k.parsed.layoutOf(c)                        // Parsing a large layout must not use up the timeout, or every retry would fail too.
	ctx, cancel := context.WithTimeout(ctx, 2*k.c.Heartbeat) // the proposer retries
	defer cancel()
	r := s.raft.Load()
	if err == nil {
		err = k.check(ctx, s, r, next)
	}
	if err != nil {
		return refused(err)
	}
	f := r.Apply(entry, k.c.Heartbeat)
	err = awaitFuture(ctx, f)
	if s.trans.ctx.Err() != nil {
		err = errStopped
	}
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return &proposalResult{outcome: outcomeNoLeader}
	case err != nil:
		return &proposalResult{outcome: outcomeUnknown}
	}
	switch err, isRejected := f.Response().(error); {
	case !isRejected:
		return &proposalResult{outcome: outcomeCommitted}
	case s.epoch() > c.base:
		return s.outdated(c)
	default:
		return refused(err)
	}
}

// outdated responds to a proposal whose epoch is already taken, possibly by an earlier attempt of the same proposal.
func (s *server) outdated(c *change) *proposalResult {
	winner, isKnown := s.state.proposalOf(c.epoch)
	if isKnown && winner == c.proposal {
		return &proposalResult{outcome: outcomeCommitted}
	}
	current := s.state.current()
	v := refused(staleError(c.base, current.epoch))
	v.currentLayout, v.hasLost = current.text, isKnown
	return v
}

// committedEpoch is the leader's side of [Keeper.IsCurrent]. The barrier proves that this server still leads, and has
// applied every committed layout.
func (k *Keeper) committedEpoch(ctx context.Context) ([]byte, error) {
	s := k.server.Load()
	if s == nil || !s.leads() {
		return nil, foci.Errorf(foci.NotReady, "node %v is not the keepers' leader", k.c.Node)
	}
	if err := awaitFuture(ctx, s.raft.Load().Barrier(k.c.Heartbeat)); err != nil {
		return nil, foci.Errorf(foci.Busy, "the keepers are electing a leader: %w", err)
	}
	return codec.AppendU64(nil, uint64(s.epoch())), nil
}

// check rejects a proposal if the keepers' layout is older than this node's layout, or if the
// proposed layout drops a node that still runs a Raft server. state.Apply checks the proposal's
// epoch.
func (k *Keeper) check(ctx context.Context, s *server, r *raft.Raft, next *layout.Layout) error {
	if next.IsReduced() {
		return layout.ErrReduced
	}
	if next.Unmigrated != nil {
		return layout.ErrUnmigrated
	}
	if current := k.c.Host.Layout(); current != nil && s.epoch() < current.Epoch {
		// Either this server has not applied all committed entries, or the keepers have lost layouts.
		if err := awaitFuture(ctx, r.Barrier(k.c.Heartbeat)); err != nil {
			return foci.Errorf(foci.Busy, "the keepers are electing a leader: %w", err)
		}
		if have := s.epoch(); have < current.Epoch {
			return staleError(current.Epoch, have)
		}
	}
	// A Raft server's node may hold the layout log, so it must stay in the layout. A keeper that has lost its directory
	// looks for the log only on the nodes of the layout. If it missed the log, it would bootstrap a second Raft
	// cluster.
	known := make(map[foci.NodeID]bool, len(next.Nodes))
	for i := range next.Nodes {
		known[next.Nodes[i].ID] = true
	}
	for _, srv := range r.GetConfiguration().Configuration().Servers {
		if id, _ := parseServerID(srv.ID); !known[id.node] {
			return &foci.Error{
				Kind: foci.Busy, Msg: "node " + id.node.String() + " is still one of the keepers, so it cannot leave the layout",
				Fix: "make other nodes keepers first, then retry after a few seconds",
			}
		}
	}
	return nil
}

// epoch returns the epoch of the last layout that this server has applied.
func (s *server) epoch() foci.Epoch {
	if c := s.state.current(); c != nil {
		return c.epoch
	}
	return 0
}
