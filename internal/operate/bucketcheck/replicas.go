package bucketcheck

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// replicas sends requests to the backends of one bucket, and remembers which backends have failed.
type replicas struct {
	peer    *peer.Peer
	bucket  string
	timeout time.Duration

	mu     sync.Mutex
	failed map[foci.BackendID]error // guarded by mu
}

var (
	errFilling = errors.New("the backend is still receiving its data")
	// errNewLayout reports that the client has fetched a newer layout, under which the request must be repeated.
	errNewLayout = errors.New("the layout has changed")
)

func (r *replicas) failure(b foci.BackendID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed[b]
}

// whyUnlisted returns the reason why a backend cannot list its keys, or nil.
func (r *replicas) whyUnlisted(l *layout.Snapshot, b foci.BackendID) error {
	if !l.InSync(b, []ring.TokenRange{{Last: math.MaxUint64}}) {
		return errFilling
	}
	return r.failure(b)
}

func describeBackend(l *layout.Snapshot, b *layout.Backend) string {
	return fmt.Sprintf("backend %s of node %s in group %d", b.ID.Short(), l.NodeName(b.Node), b.Group)
}

// call sends a request to a backend. The reply is nil if the backend is unavailable or cannot read the record. An error
// other than errNewLayout ends the check.
func (r *replicas) call(ctx context.Context, b foci.BackendID, q wire.Aimed) (reply codec.Message, body []byte, err error) {
	if r.failure(b) != nil {
		return nil, nil, nil
	}
	reply, body, err = r.callWhileReachable(ctx, b, q)
	switch kind, epoch := foci.KindOf(err), peer.StaleEpoch(err); {
	case err == nil:
		return reply, body, nil
	case ctx.Err() != nil:
		return nil, nil, canceled(ctx)
	case epoch > q.Aim().Epoch:
		if err := r.peer.AwaitLayout(ctx, epoch, r.peer.Now()+r.timeout); err != nil {
			return nil, nil, err
		}
		return nil, nil, errNewLayout
	case kind == foci.Denied, kind == foci.Invalid, kind == foci.Protocol:
		return nil, nil, err
	case q.About() != foci.ID{} && (kind == foci.Corrupt || kind == foci.NotFound):
		return nil, nil, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[b] = err
	return nil, nil, nil
}

// callOwner sends a request to the owner of its ID in a group. The reply is nil if that owner is unavailable.
func (r *replicas) callOwner(ctx context.Context, g foci.Group, q wire.Aimed) (codec.Message, []byte, error) {
	for {
		l, id := r.peer.Layout(), q.About()
		owner, _, ok := l.Owner(g, id)
		if !ok || l.Merging(g, id.Prefix()) {
			return nil, nil, nil
		}
		*q.Aim() = wire.Target{Epoch: l.Epoch, Group: g}
		if reply, body, err := r.call(ctx, owner, q); err != errNewLayout {
			return reply, body, err
		}
	}
}

// askGroups sends one request to each group at the same time. It returns a reply or nil for each group.
func askGroups[A codec.Message](ctx context.Context, r *replicas, groups []foci.Group, request func() wire.Aimed) ([]A, error) {
	replies := make([]A, len(groups))
	var asking errgroup.Group
	for i, g := range groups {
		asking.Go(func() error {
			reply, _, err := r.callOwner(ctx, g, request())
			replies[i], _ = reply.(A)
			return err
		})
	}
	return replies, asking.Wait()
}
