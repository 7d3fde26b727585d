package topology

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// LayoutEvent is an entry in the layout history: a change that an administrator requested or a node
// made automatically.
type LayoutEvent struct {
	Epoch   foci.Epoch `json:"epoch"`
	Lineage int        `json:"lineage"` // number of layout recoveries before this change
	Time    time.Time  `json:"time"`
	Why     string     `json:"why"` // the command or event that caused the change
}

// Recovery describes the result of [RecoverLayout].
type Recovery struct {
	Epoch   foci.Epoch `json:"epoch"` // epoch of the layout that the new keepers start with
	From    string     `json:"from"`  // the node whose layout is used
	Base    foci.Epoch `json:"base"`  // epoch of that node's layout
	Keepers []string   `json:"keepers"`
	Silent  []string   `json:"silent"` // nodes that did not respond; layout changes that only they know are lost
}

// recoveryTimeout is how long a client waits for the first layout after a recovery.
const recoveryTimeout = 10 * time.Second

// RecoverLayout appoints new keepers after a majority of the keepers is permanently lost. The new keepers start with
// the layout of the node that the source argument names. If source is zero, any node's layout is used, and all nodes
// that respond must agree on it. If dryRun is true, RecoverLayout only reports what it would do. The reason is recorded
// in the layout history.
//
// RecoverLayout fails with Denied while the current keepers work. If it fails with OutcomeUnknown,
// check the layout history before you retry.
func RecoverLayout(ctx context.Context, c *client.Client, source foci.NodeID, dryRun bool, reason string) (*Recovery, error) {
	p := peer.Of(c)
	q := &status.ChangeRequest{Recover: &status.Recover{Chosen: !source.IsZero()}, Why: reason}
	var done *status.Change
	ask := func(n foci.NodeID) (err error) {
		done, err = peer.OptionsOf(c).Watch.ChangeLayout(ctx, p, n, q, true)
		return err
	}
	var err error
	if source.IsZero() {
		err = p.AnyNode(ask)
	} else {
		err = ask(source)
	}
	if err == nil && !dryRun && done.Recovery != nil {
		// Do not fail over: if this node's response is lost, another node would start a second,
		// conflicting recovery.
		done, err = peer.OptionsOf(c).Watch.ChangeLayout(ctx, p, done.Recovery.From, q, false)
		if err != nil && !peer.Answered(err) && !foci.KindOf(err).NotApplied() {
			err = &foci.Error{
				Kind: foci.OutcomeUnknown, Op: "recover", Where: "the keepers", Msg: "the node that runs the recovery did not respond", Err: err,
				Fix: "run foci layout history to check whether the recovery finished before you try again",
			}
		}
	}
	if err != nil {
		return nil, err
	}
	if done.Recovery == nil {
		return nil, foci.Errorf(foci.Protocol, "the node's response does not describe the recovery")
	}
	if !dryRun { // Without this wait, the client's next requests would use the old layout.
		if err := p.AwaitLayout(ctx, done.Epoch, p.Now()+recoveryTimeout); err != nil {
			return nil, foci.Errorf(foci.OutcomeUnknown, "the keepers were recovered, but this client has not received the new layout: %w", err)
		}
	}
	l := p.Layout()
	names := func(ids []foci.NodeID) []string {
		out := make([]string, len(ids))
		for i, id := range ids {
			out[i] = peer.NodeName(l, id)
		}
		return out
	}
	r := done.Recovery
	return &Recovery{Epoch: done.Epoch, From: peer.NodeName(l, r.From), Base: r.Base, Keepers: names(r.Keepers), Silent: names(r.Silent)}, nil
}
