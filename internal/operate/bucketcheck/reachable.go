package bucketcheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// probeInterval is the time between the checks of a node that has not responded to a request yet.
	probeInterval = 250 * time.Millisecond
	// failedProbes is the number of checks in a row after which the node counts as down. A relay may need a moment to take over.
	failedProbes = 3
)

var errNodeDown = errors.New("the node is down")

// callWhileReachable sends a request to a backend. An ordinary request is resent until its timeout, in case the node
// restarts. This request ends as soon as neither a connection nor a relay reaches the node.
func (r *replicas) callWhileReachable(ctx context.Context, id foci.BackendID, q wire.Aimed) (codec.Message, []byte, error) {
	calling, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if b := r.peer.Layout().Backend(id); b != nil {
		watch := time.AfterFunc(probeInterval, func() { cancel(r.awaitOutage(calling, b.Node)) })
		defer watch.Stop()
	}
	reply, body, err := r.peer.Call(calling, q, foci.Reg, r.peer.Now()+r.timeout)
	if cause := context.Cause(calling); err != nil && errors.Is(cause, errNodeDown) {
		err = &foci.Error{Kind: foci.Unreachable, Msg: cause.Error()}
	}
	return reply, body, err
}

// awaitOutage returns errNodeDown once a node is unreachable, or nil when ctx ends. A node that keeps its connection
// open never counts as unreachable, however slow it is.
func (r *replicas) awaitOutage(ctx context.Context, node foci.NodeID) error {
	for failed := 0; ; {
		why := r.peer.Paths().WhyDown(node)
		if why == nil || r.peer.Ask(ctx, node, status.AskNode, new(report.NodeReport)) == nil {
			failed = 0
		} else {
			failed++
		}
		if failed == failedProbes {
			return fmt.Errorf("%w: %w", errNodeDown, why)
		}
		if !wait.For(ctx, probeInterval) {
			return nil
		}
	}
}
