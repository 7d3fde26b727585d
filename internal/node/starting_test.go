package node

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestWriteBackWhileStarting: a write-back needs the node's part in the mesh. One
// that comes while that is being made is told to come again.
func TestWriteBackWhileStarting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		rs := &replicaService{env: new(env)}
		m, err := mesh.New(mesh.Config{Network: bubble.Net(t), Cluster: "test", Role: foci.RoleTransport, Handler: mesh.HandlerFunc(func(in *mesh.Incoming) { rs.readRepair(in, nil, &wire.Hint{}) })})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		done := make(chan error, 1)
		if err := m.Local(&mesh.Request{Class: foci.Reg, Done: func(_ *mesh.Reply, err error) { done <- err }}); err != nil {
			t.Fatal(err)
		}
		var e *foci.Error
		if err := <-done; !errors.As(err, &e) || e.Kind != foci.Busy || e.RetryAfter <= 0 {
			t.Error(err)
		}
	})
}
