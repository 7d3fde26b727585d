package bucketlayout

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// layoutTimeout limits the wait for a layout that a node has already reported.
const layoutTimeout = 30 * time.Second

// changeSetting asks a node to change the layout, and waits until the client and the connected nodes have the new layout.
func changeSetting(ctx context.Context, c *client.Client, q *status.ChangeRequest) error {
	q.Why = cmp.Or(q.Why, peer.DefaultWhy)
	return peer.Of(c).ChangeSettingOnce(ctx, q, peer.OptionsOf(c).Watch)
}

// requireBucket fails with NotFound unless the bucket exists.
func requireBucket(ctx context.Context, c *client.Client, name string) error {
	if found, err := c.Session(client.SessionOptions{}).BucketExists(ctx, name); err != nil || found {
		return err
	}
	return layout.NoSuchBucket(name)
}

// deadlineOf returns the deadline for an operation of a session that starts now.
func deadlineOf(ctx context.Context, s *client.Session) time.Duration {
	return peer.Of(s.Client()).Deadline(ctx, s.Options().Timeout)
}

// usageCall returns a function that sends a request for counters to one backend, within the limits of a session.
func usageCall(s *client.Session, deadline time.Duration) bucketusage.Call {
	p, o := peer.Of(s.Client()), s.Options()
	return p.UsageCall(deadline, p.MaxOutage(o.Timeout, o.FailFast))
}

// FetchLayout requests the layout and the keepers' status from any reachable node. It uses the response of a stuck node
// only if there is no other response.
func FetchLayout(ctx context.Context, c *client.Client) (*layout.Snapshot, *status.Layout, error) {
	p := peer.Of(c)
	var s status.Layout
	var parsed *layout.Layout
	err := p.AnyNode(func(n foci.NodeID) error {
		var response status.Layout
		if err := p.Ask(ctx, n, status.AskLayout, &response); err != nil {
			return err
		}
		l, err := layout.Parse(response.Layout)
		if err != nil {
			return err
		}
		s, parsed = response, l
		if s.IsStuck {
			return foci.Errorf(foci.NotReady, "the node is stuck")
		}
		return nil
	})
	if parsed == nil {
		return nil, nil, err
	}
	snap, err := layout.NewSnapshot(parsed)
	return snap, &s, err
}
