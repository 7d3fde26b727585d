package client_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestNodeClientAnswers: a node client tells of itself what a data node does, the
// steps of its traces too.
func TestNodeClientAnswers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		m, addr := joinTo(t, c)
		defer m.Close()
		trace := foci.TraceID(6).Note()
		n := foci.Name{Bucket: "bucket", Key: "k"}
		if _, err := m.Session(client.SessionOptions{}).Put(client.WithTrace(t.Context(), trace), n, strings.NewReader("x"), 1, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		a, err := route.ParseAddress(addr)
		if err != nil {
			t.Fatal(err)
		}
		requester, err := mesh.New(mesh.Config{Network: bubble.Net(t), Cluster: "test", Role: foci.RoleTransport})
		if err != nil {
			t.Fatal(err)
		}
		defer requester.Close()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		link, err := requester.Dial(ctx, a, false)
		if err != nil {
			t.Fatal(err)
		}
		for what, want := range map[string]string{
			status.AskNode: `"role":"client"`, status.AskMesh: `"links"`, status.AskTxns: `"counters"`, status.AskTrace + trace.String(): "attempt 1 of",
		} {
			q := wire.Ask{What: what}
			if r, err := link.Call(ctx, foci.State, wire.MethodStatus, q.Append(nil), nil); err != nil || !bytes.Contains(r.Body, []byte(want)) {
				t.Errorf("%q: %v, want %s in\n%s", what, err, want, r.Body)
			}
		}
		q := wire.Query{ID: foci.ObjectID(n), Scope: wire.ObjectScope(n)}
		if _, err := link.Call(ctx, foci.Reg, wire.MethodQuery, q.Append(nil), nil); foci.KindOf(err) != foci.NotReady {
			t.Errorf("a query: %v, want %v", err, foci.NotReady)
		}
	})
}
