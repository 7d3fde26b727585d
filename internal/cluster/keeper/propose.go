package keeper

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// leaderWaitHeartbeats is the number of heartbeat intervals that a proposal waits for a leader. A proposal with an unknown
// outcome waits twice as long, because an unanswered attempt and the following election can use up the first period.
// A proposal that waits for its turn also waits twice as long.
const leaderWaitHeartbeats = 5

// Propose replaces the layout whose epoch is base with the layout in the next argument, whose epoch
// must be base+1. Any node may propose. If Propose returns nil, the new layout is committed and was
// passed to Host.Adopt. Otherwise the error has one of these kinds:
//
//   - [foci.StaleLayout]: base is not the current epoch. The current layout was
//     passed to Host.Adopt.
//   - [foci.Invalid], [foci.TooLarge]: the new layout is not valid.
//   - [foci.Unreachable]: a majority of the keepers is unreachable. Nothing
//     changed.
//   - [foci.Busy]: the keepers are electing a leader or have too many
//     proposals.
//   - [foci.NotReady]: the keepers' layout is older than the node's.
//   - [foci.OutcomeUnknown]: the keepers did not respond in time. The new layout may be
//     committed already or later.
func (k *Keeper) Propose(ctx context.Context, base foci.Epoch, next *layout.Layout) error {
	return k.propose(ctx, kindPropose, base, next)
}

// Insist is like [Keeper.Propose], for a change that has already failed once because another change was committed
// first. If the change is outdated again, the keepers reserve the next turn for it, and the caller must repeat it at
// once.
func (k *Keeper) Insist(ctx context.Context, base foci.Epoch, next *layout.Layout) error {
	return k.propose(ctx, kindInsist, base, next)
}

func (k *Keeper) propose(ctx context.Context, kind byte, base foci.Epoch, next *layout.Layout) error {
	if next.Epoch != base+1 {
		return foci.Errorf(foci.Invalid, "the layout that is based on epoch %d has epoch %d, want %d", base, next.Epoch, base+1)
	}
	c, err := newChange(base, next)
	if err != nil {
		return err
	}
	q := c.Append([]byte{kind})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(k.ctx, cancel)()
	began, patience := time.Now(), leaderWaitHeartbeats*k.c.Heartbeat
	sent := false // a leader may have received the proposal, with an unknown outcome
	for {
		views, isQueued := k.queryKeepers(ctx), false
		if leader := leaderOf(views); !leader.IsZero() {
			v, err := k.send(ctx, leader, q, len(next.Buckets))
			switch {
			case err != nil && foci.KindOf(err).NotApplied():
			case err != nil || v.outcome == outcomeUnknown:
				sent = true
			case v.outcome == outcomeWait:
				isQueued = true
			case sent && v.kind == foci.Busy: // Returning Busy would wrongly imply that nothing has changed.
			case v.outcome != outcomeNoLeader:
				// On the leader, Keeper.adopt passes the parsed layout to the host, which recognizes the same pointer at once.
				return k.proposalError(&v, cmp.Or(k.parsed.find(c), next), sent)
			}
		}
		isCanceled := !wait.For(ctx, k.c.Heartbeat/10)
		switch waited := time.Since(began); {
		case !isCanceled && (waited <= patience || waited <= 2*patience && (sent || isQueued)):
		case isQueued && !sent:
			return foci.Errorf(foci.Busy, "the keepers are busy with other layout changes; try again")
		default:
			return k.noDecisionError(views, sent, ctx.Err())
		}
	}
}

// IsCurrent reports whether the keepers confirm that no layout after the given epoch was committed before the call. It
// returns false if they have no leader.
func (k *Keeper) IsCurrent(ctx context.Context, epoch foci.Epoch) bool {
	leader := k.Leader()
	if leader.IsZero() {
		leader = leaderOf(k.queryKeepers(ctx))
	}
	if leader.IsZero() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, leaderWaitHeartbeats*k.c.Heartbeat)
	defer cancel()
	reply, err := k.callNode(ctx, leader, []byte{kindEpoch})
	return err == nil && bytes.HasPrefix(reply, codec.AppendU64(nil, uint64(epoch)))
}

// send sends a proposal to the leader. A proposal that is resent after a lost
// response is committed only once.
func (k *Keeper) send(ctx context.Context, leader foci.NodeID, q []byte, buckets int) (v proposalResult, err error) {
	const parseTime = 150 * time.Microsecond // parseTime is the time allowed for each bucket, because the compressed size understates the work of parsing.
	ctx, cancel := context.WithTimeout(ctx, 2*k.c.Heartbeat+max(transferTime(len(q)), time.Duration(buckets)*parseTime))
	defer cancel()
	b, err := k.callNode(ctx, leader, q)
	if err == nil {
		err = codec.Unmarshal(b, &v)
	}
	return v, err
}

// proposalError converts the leader's response into the result of Propose, and adopts the layout that the response
// shows to be current. The sent argument reports whether an earlier attempt may have reached a leader.
func (k *Keeper) proposalError(v *proposalResult, next *layout.Layout, sent bool) error {
	if v.outcome == outcomeCommitted {
		k.c.Host.Adopt(next)
		return nil
	}
	if len(v.currentLayout) > 0 {
		if l, err := layout.Parse(v.currentLayout); err == nil {
			k.c.Host.Adopt(l)
		}
	}
	if sent && !v.hasLost && v.kind == foci.StaleLayout {
		return &foci.Error{
			Kind: foci.OutcomeUnknown, Op: "change", Where: "the layout",
			Msg: "the change may have been applied: its first attempt got no response, and the layout has changed in the meantime: " + v.msg, Fix: "check the current layout with foci layout show",
		}
	}
	return &foci.Error{Kind: v.kind, Op: "change", Where: "the layout", Msg: v.msg, Field: v.field, Fix: v.fix, Command: v.command}
}

// queryKeepers queries the keepers of the current layout and any other node that a keeper reports
// as the leader. After the keepers change, a former keeper may remain leader for a while.
func (k *Keeper) queryKeepers(ctx context.Context) []view {
	current := k.c.Host.Layout()
	if current == nil {
		return nil
	}
	queried := current.KeeperIDs()
	views := k.queryNodes(ctx, queried)
	var others []foci.NodeID
	for _, v := range views {
		if v.err == nil && !v.leader.IsZero() && !slices.Contains(queried, v.leader) && !slices.Contains(others, v.leader) {
			others = append(others, v.leader)
		}
	}
	return append(views, k.queryNodes(ctx, others)...)
}

// leaderOf returns the node that leads in the highest term, or zero if there is
// no leader.
func leaderOf(views []view) foci.NodeID {
	var leader foci.NodeID
	var term uint64
	for i := range views {
		if v := &views[i]; v.leads() && v.term >= term {
			leader, term = v.node, v.term
		}
	}
	return leader
}

// noDecisionError returns the error for a proposal that no leader has decided.
func (k *Keeper) noDecisionError(views []view, sent bool, cause error) error {
	current := k.c.Host.Layout()
	if current == nil {
		return foci.Errorf(foci.NotReady, "change layout: this node has no layout yet")
	}
	var all, unreachable, empty []string
	for _, v := range views {
		name := nodeName(current, v.node)
		all = append(all, name)
		switch {
		case v.err != nil:
			unreachable = append(unreachable, name)
		case !v.joined:
			empty = append(empty, name)
		}
	}
	msg := "the keepers (" + strings.Join(all, ", ") + ") have no leader"
	if len(unreachable) > 0 {
		msg += "; unreachable: " + strings.Join(unreachable, ", ")
	}
	if len(empty) > 0 {
		msg += "; without a copy of the layout's log: " + strings.Join(empty, ", ")
	}
	e := &foci.Error{Kind: foci.Busy, Op: "change", Where: "the layout", Msg: msg, RetryAfter: k.c.Heartbeat, Err: cause}
	switch {
	case sent:
		e.Kind, e.RetryAfter = foci.OutcomeUnknown, 0
		e.Msg = "the change may have been applied: the keepers' leader did not respond, and now " + msg
		e.Fix = "check the current layout with foci layout show before you try again"
	case 2*(len(unreachable)+len(empty)) >= len(all):
		e.Kind, e.RetryAfter = foci.Unreachable, 0
		e.Msg += "; nothing was changed"
		e.Fix = "start the nodes that are down, or repair the network between them; reads and writes of objects do not need the keepers"
	}
	return e
}
