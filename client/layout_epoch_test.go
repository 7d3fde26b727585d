package client_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestChangeLayoutIfEpoch checks that a conditional change applies only to the layout for which it was
// planned.
func TestChangeLayoutIfEpoch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		conn := newManual(t, 1, 1, nil).dialWith(client.Config{})
		current := func() *topology.LayoutStatus {
			l, err := topology.Layout(t.Context(), conn)
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		l := current()
		change := &topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: l.Nodes[0].ID, Group: 1}}, IfEpoch: l.Epoch}
		if _, err := topology.PlanLayout(t.Context(), conn, change); err != nil {
			t.Fatal(err)
		}
		if err := conn.CreateBucket(t.Context(), "meanwhile", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := topology.ChangeLayout(t.Context(), conn, change); !errors.Is(err, foci.PreconditionFailed) || len(current().Backends) != 1 {
			t.Fatalf("a change for an earlier epoch: %v, want PreconditionFailed and no new backend", err)
		}
		change.IfEpoch = current().Epoch
		if _, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{Cancel: l.Backends[0].ID, IfEpoch: change.IfEpoch}); !errors.Is(err, foci.Invalid) {
			t.Errorf("IfEpoch with Cancel: %v, want Invalid", err)
		}
		if _, err := topology.ChangeLayout(t.Context(), conn, change); err != nil || len(current().Backends) != 2 {
			t.Fatalf("a change for the current epoch: %v, want a new backend", err)
		}
	})
}
