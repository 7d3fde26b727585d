package client_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestNoCommonProtocol: a client of another version hears at once what each side
// speaks; it does not wait, and does not call the nodes unreachable.
func TestNoCommonProtocol(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m, err := mesh.New(mesh.Config{
			Network: bubble.Net(t), Cluster: "test", Node: foci.NodeID{1}, Incarnation: 1, Role: foci.RoleData, Protocol: 99,
			Listen: []mesh.Listener{{Addr: "127.0.0.1:0"}}, Handler: mesh.HandlerFunc(func(in *mesh.Incoming) { in.Reply(nil, nil) }),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_, err = client.Dial(ctx, client.Config{Network: bubble.Net(t), Remotes: []string{m.Addrs()[0].String() + ":2"}})
		if foci.KindOf(err) != foci.Protocol || !strings.Contains(err.Error(), "speaks protocol 99") || !strings.Contains(err.Error(), "upgrade the connecting program") {
			t.Errorf("got %v", err)
		}
		if ctx.Err() != nil {
			t.Error("it waited")
		}
	})
}
