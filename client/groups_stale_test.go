package client_test

import (
	"bytes"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// layoutGate is a log that blocks when its client reports a new layout. The client then adopts no further
// layout, like a process that is suspended.
type layoutGate struct {
	armed, blocked atomic.Bool
	opened         chan struct{}
}

func (g *layoutGate) Write(line []byte) (int, error) {
	if g.armed.Load() && bytes.Contains(line, []byte("layout adopted")) {
		g.blocked.Store(true)
		<-g.opened
	}
	return len(line), nil
}

// TestClientMissesChangeOfGroups suspends a client while its bucket moves from group 1 to group 2. If group 1 is
// down afterwards, no replica can report that the client's layout is stale.
func TestClientMissesChangeOfGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx, bucket := newCluster(t, 3), t.Context(), name("").Bucket
		admin := c.dialWith(client.Config{})
		gate := &layoutGate{opened: make(chan struct{})}
		resume := sync.OnceFunc(func() { close(gate.opened) })
		if err := admin.CreateBucket(ctx, bucket, client.BucketOptions{Groups: []foci.Group{1}}); err != nil {
			t.Fatal(err)
		}
		stale := must(client.Dial(ctx, client.Config{Network: bubble.Net(t), Remotes: c.Addrs[:1], Logger: slog.New(slog.NewTextHandler(gate, nil))}))
		defer func() { resume(); _ = stale.Close() }()
		s := stale.Session(client.SessionOptions{Timeout: patience})
		put(t, s, "key", []byte("old"))
		gate.armed.Store(true)
		if err := admin.CreateBucket(ctx, "other", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		soon(t, "the client is suspended", gate.blocked.Load)

		plan := must(bucketlayout.ChangeGroups(ctx, admin, bucket, []foci.Group{2}, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))
		if err := bucketlayout.WaitForGroups(ctx, admin, plan, nil); err != nil {
			t.Fatal(err)
		}
		put(t, admin.Session(client.SessionOptions{Timeout: patience}), "key", []byte("new"))
		if got, err := read(ctx, stale.Session(briefly), "key"); err == nil {
			t.Fatalf("the former group served %q", got)
		}
		c.stop(0)
		resume()
		soon(t, "the client has the new layout", func() bool { return !peer.Of(stale).Layout().Retains(1, bucket) })
		if got := get(t, s, "key", client.GetOptions{}); string(got) != "new" {
			t.Errorf("the client read %q, want the new content", got)
		}
	})
}
