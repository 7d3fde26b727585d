package peer

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
)

// leaderPatience is how long [Peer.AskHealing] waits for the leader after another keeper has responded.
const leaderPatience = 3 * time.Second

// ChangeSetting sends a layout change that is safe to repeat, and waits until this process and the connected nodes have it.
func (p *Peer) ChangeSetting(ctx context.Context, q *status.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, setBucketTimeout)
	defer cancel()
	epoch, err := p.changeIdempotently(ctx, p.senderOf(q, nil))
	if err != nil {
		return err
	}
	p.AwaitConnected(ctx, epoch)
	return p.AwaitLayout(ctx, epoch, p.Now()+setBucketTimeout)
}

// AskHealing returns the report of the keepers' leader, or else the report of another keeper. It also returns the
// keeper's ID. It fails if no keeper responds.
func (p *Peer) AskHealing(ctx context.Context) (best *status.Healing, from foci.NodeID, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type response struct {
		status.Healing
		keeper foci.NodeID
		err    error
	}
	keepers := p.Layout().KeeperIDs()
	responses := make(chan *response, len(keepers))
	for _, id := range keepers {
		go func() {
			r := &response{keeper: id}
			r.err = p.Ask(ctx, id, status.AskHealing, &r.Healing)
			responses <- r
		}()
	}
	for range keepers {
		switch r := <-responses; {
		case foci.KindOf(r.err) == foci.Denied:
			return nil, foci.NodeID{}, r.err
		case r.err != nil:
			err = cmp.Or(err, r.err)
		case r.IsLeader:
			return &r.Healing, r.keeper, nil
		case best == nil:
			best, from = &r.Healing, r.keeper
			timer := time.AfterFunc(leaderPatience, cancel)
			defer timer.Stop()
		}
	}
	if best == nil {
		return nil, from, err
	}
	return best, from, nil
}
