package client_test

import (
	"context"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestNewBucketInheritsNoRecordThatAQuorumHas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3), t.Context()
		s := c.dial(client.SessionOptions{})
		left := []foci.Name{reserved.Name(reserved.Uploads, "photos/key")}
		for _, prefix := range reserved.Settings {
			left = append(left, reserved.Name(prefix, "photos"))
		}
		c.stop(2)
		for _, n := range left {
			checked(s.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{}))(t)
		}
		c.stop(1)
		c.start(2) // One replica of the next quorum has missed the records.
		checked(s.RegisterBucket(ctx, "photos"))(t)
		for _, n := range left {
			wantKind(t, foci.NotFound, failed(s.Stat(ctx, n)))
		}
	})
}

func TestNewBucketDoesNotReadEachSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		sent := func() uint64 {
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // Only this process responds.
			all, _ := peer.Txns(ctx, s.Client())
			return all[0].Is.Counters.Submitted
		}
		before := sent()
		checked(s.RegisterBucket(t.Context(), "photos"))(t)
		if n, reads := sent()-before, uint64(2*len(reserved.Settings)); n >= reads {
			t.Errorf("the creation has sent %d requests, and reading each setting takes %d", n, reads)
		}
	})
}
