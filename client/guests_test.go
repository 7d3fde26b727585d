package client_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestGuestReports reads the mesh, transaction and trace reports of a node client.
func TestGuestReports(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3), t.Context()
		member, _ := joinTo(t, c)
		defer member.Close()
		id := foci.TraceID(6).Note()
		checked(member.Session(client.SessionOptions{}).Put(client.WithTrace(ctx, id), name("k"), strings.NewReader("x"), 1, client.PutOptions{}))(t)

		observer := checked(client.Dial(ctx, client.Config{Network: bubble.Net(t), Remotes: c.Addrs}))(t)
		defer observer.Close()
		soon(t, "the member's three links", func() bool {
			all := checked(peer.GuestMesh(ctx, observer))(t)
			return len(all) == 1 && all[0].Is != nil && len(all[0].Is.Links) == 3
		})
		if all := checked(peer.GuestTxns(ctx, observer))(t); len(all) != 1 || all[0].Is == nil || all[0].Is.Counters.Submitted == 0 {
			t.Errorf("the member's transactions are %+v", all)
		}
		steps := checked(peer.GuestTrace(ctx, observer, id))(t)
		if !slices.ContainsFunc(steps, func(s report.TraceStep) bool { return strings.HasPrefix(s.What, "attempt 1") }) {
			t.Errorf("the member's steps are %+v, want its attempts", steps)
		}
	})
}
