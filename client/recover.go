package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// LayoutEvent is a change of the layout that was asked for, or that a node had to make.
type LayoutEvent struct {
	Epoch   foci.Epoch `json:"epoch"`
	Lineage int        `json:"lineage"` // how many recoveries there were before
	Time    time.Time  `json:"time"`
	Why     string     `json:"why"` // the command, or what had happened
}

// Recovery is what [Client.RecoverLayout] does.
type Recovery struct {
	Epoch   foci.Epoch `json:"epoch"` // of the layout that the new keepers begin with
	From    string     `json:"from"`  // the node that it comes from
	Base    foci.Epoch `json:"base"`  // of that node's layout
	Keepers []string   `json:"keepers"`
	Silent  []string   `json:"silent"` // nodes that did not answer: what only they know of the layout is given up
}

// recoveredSoon is how long a client waits for the first layout after a recovery.
const recoveredSoon = 10 * time.Second

// RecoverLayout lets other nodes decide on the layout, after a majority of the keepers was
// lost for ever. They begin with the layout of the node from, or of any if that is zero; then
// all nodes that answer must agree. With plan it only says what it would do. It fails with
// Denied while the keepers work.
func (c *Client) RecoverLayout(ctx context.Context, from foci.NodeID, plan bool, why string) (*Recovery, error) {
	q := &status.ChangeRequest{Recover: &status.Recover{Chosen: !from.IsZero()}, Why: why}
	var done *status.Change
	ask := func(n foci.NodeID) (err error) {
		done, err = c.peer.ChangeLayout(ctx, n, q, true)
		return err
	}
	var err error
	if from.IsZero() {
		err = c.anyNode(ask)
	} else {
		err = ask(from)
	}
	if err == nil && !plan && done.Recovery != nil {
		// Only this node: if its answer is lost, another one would begin a second lineage.
		done, err = c.peer.ChangeLayout(ctx, done.Recovery.From, q, false)
		if err != nil && !peer.Answered(err) && !foci.KindOf(err).NotApplied() {
			err = &foci.Error{
				Kind: foci.OutcomeUnknown, Op: "recover", Where: "the keepers", Msg: "the node that was to do it has not answered", Err: err,
				Fix: "see in foci layout history whether it is done, before you try again",
			}
		}
	}
	if err != nil {
		return nil, err
	}
	if done.Recovery == nil {
		return nil, foci.Errorf(foci.Protocol, "the node does not know how to recover the keepers: upgrade it")
	}
	if !plan { // else this client's next requests would be of the layout before
		if err := c.peer.AwaitLayout(ctx, done.Epoch, c.peer.Now()+recoveredSoon); err != nil {
			return nil, foci.Errorf(foci.OutcomeUnknown, "the keepers were recovered, but this client does not hear of it: %w", err)
		}
	}
	l := c.layout.Load()
	names := func(ids []foci.NodeID) []string {
		out := make([]string, len(ids))
		for i, id := range ids {
			out[i] = nameIn(l, id)
		}
		return out
	}
	r := done.Recovery
	return &Recovery{Epoch: done.Epoch, From: nameIn(l, r.From), Base: r.Base, Keepers: names(r.Keepers), Silent: names(r.Silent)}, nil
}
