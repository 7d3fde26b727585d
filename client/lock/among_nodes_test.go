package lock_test

import (
	"context"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestOnlyNodeWritesNoRenewals waits until an ordinary session that started later has renewed. By then, the node's own
// session would have renewed too.
func TestOnlyNodeWritesNoRenewals(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		alone, pair := newNodeSessions(t, 1), newNodeSessions(t, 2)
		testwait.True(t, 2*time.Minute, "the sessions with rivals are renewed", func() bool {
			return pair.isRenewed("among-nodes") && alone.isRenewed("ordinary")
		})
		if alone.isRenewed("among-nodes") {
			t.Error("the only node has written a renewal")
		}
	})
}

// nodeSessions are two sessions of a cluster's first node, each in its own bucket.
type nodeSessions struct {
	t     *testing.T
	store *client.Session
	began map[string]time.Time
}

func newNodeSessions(t *testing.T, nodes int) *nodeSessions {
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(nodes), Groups: 1})
	n := &nodeSessions{t, client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{}), map[string]time.Time{}}
	n.start(peer.With(n.store, peer.Options{AmongNodes: true}), "among-nodes")
	n.start(n.store, "ordinary")
	return n
}

func (n *nodeSessions) start(store *client.Session, bucket string) {
	ctx := n.t.Context()
	testwait.Until(n.t, time.Minute, "the session starts", func() error {
		s, err := lock.NewSession(ctx, store, bucket, 40*time.Second)
		if err == nil {
			n.t.Cleanup(func() { _ = s.Close(context.WithoutCancel(ctx)) })
		}
		return err
	})
	n.began[bucket] = time.Now()
}

func (n *nodeSessions) isRenewed(bucket string) bool {
	for item, err := range n.store.List(n.t.Context(), bucket, client.ListOptions{}) {
		if err == nil && item.Modified.After(n.began[bucket].Add(time.Second)) {
			return true
		}
	}
	return false
}
