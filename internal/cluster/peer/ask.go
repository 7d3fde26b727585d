package peer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
	"github.com/foci-store/foci/internal/transport/probe"
)

// callTimeout is the timeout of a request for the status of a node.
const callTimeout = 5 * time.Second

// Ask requests a status from a node and decodes the response into v.
func (p *Peer) Ask(ctx context.Context, node foci.NodeID, what string, v any) error {
	timeout := callTimeout
	if what == status.AskPaths {
		timeout += probe.Within
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := p.ask(ctx, node, wire.MethodStatus, &wire.Ask{What: what}, v)
	if foci.KindOf(err) == foci.NoRoute { // no relay reaches the node either; the direct link's error is more useful
		err = cmp.Or(p.paths.WhyDown(node), err)
	}
	return p.Layout().NameNodesIn(err)
}

// AskNewNode is like [Peer.Ask] for a node that may have just started. It also waits for a relay to connect to the node,
// because this process may have no direct path.
func (p *Peer) AskNewNode(ctx context.Context, node foci.NodeID, what string, v any) error {
	return whileUnreachable(ctx, func() error { return p.Ask(ctx, node, what, v) })
}

// A request that fails with Busy is retried every busyPause for up to busyFor.
// Without the retry, heavy reads by the same principal would lock out an
// administrator.
const (
	busyPause = 50 * time.Millisecond
	busyFor   = 3 * time.Second
)

// ask sends a request to a node and decodes the JSON response body into v.
func (p *Peer) ask(ctx context.Context, node foci.NodeID, m wire.Method, q codec.Message, v any) error {
	call := func() (*mesh.Reply, error) {
		// A node has no link to itself, and may be the only node.
		if node == p.cfg.Mesh.Node && (m == wire.MethodChange || m == wire.MethodStatus || m == wire.MethodBackupKey || m == wire.MethodRecoveryKey) {
			return p.mesh.CallLocal(ctx, foci.State, m, q.Append(nil))
		}
		return p.paths.Call(ctx, node, foci.State, m, q.Append(nil))
	}
	r, err := call()
	for late := time.Now().Add(busyFor); foci.KindOf(err) == foci.Busy && time.Now().Before(late); r, err = call() {
		if !wait.For(ctx, busyPause) {
			return err
		}
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(r.Body, v); err != nil {
		return foci.Errorf(foci.Protocol, "node %s: invalid response to %q: %w", node.Short(), m, err)
	}
	return nil
}

// ChangeLayout asks a node to change the layout. If the dryRun argument is true, the node only
// reports which data the change would move.
func (p *Peer) ChangeLayout(ctx context.Context, node foci.NodeID, q *status.ChangeRequest, dryRun bool) (*status.Change, error) {
	sent := *q
	sent.SeenEpoch = p.cfg.Layout.Epoch()
	text, err := json.Marshal(&sent)
	switch {
	case err != nil:
		return nil, err
	case len(text) > wire.MaxChange:
		return nil, foci.Errorf(foci.TooLarge, "a change of the layout takes %d bytes, want at most %d: split it into several changes", len(text), wire.MaxChange)
	}
	s := new(status.Change)
	err = p.ask(ctx, node, wire.MethodChange, &wire.Change{Plan: dryRun, Request: text}, s)
	return s, p.Layout().NameNodesIn(err)
}

// Answered reports whether err is a remote node's response rather than a transport failure.
func Answered(err error) bool {
	var peerErr *mesh.PeerError
	return errors.As(err, &peerErr)
}

// StaleEpoch returns the epoch of the node that rejected a request for using an
// older layout. It returns 0 for any other error.
func StaleEpoch(err error) foci.Epoch {
	if peerErr, ok := errors.AsType[*mesh.PeerError](err); ok && foci.KindOf(err) == foci.StaleLayout {
		return peerErr.Epoch
	}
	return 0
}
