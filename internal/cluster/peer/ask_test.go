package peer_test

import (
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestAskABusyNode: a node that is too busy for a question is asked again.
func TestAskABusyNode(t *testing.T) {
	var asked atomic.Int32
	rs := newReplicas(t, 1, func(_ int, in *mesh.Incoming) bool {
		switch {
		case in.Method != wire.MethodStatus:
			return false
		case asked.Add(1) < 3:
			in.Fail(foci.Errorf(foci.Busy, "too many reads run here"))
		default:
			in.Reply(nil, []byte(`{"name":"n1"}`))
		}
		return true
	})
	p := rs.connect(nil)
	var is struct{ Name string }
	if err := p.Ask(t.Context(), p.Layout().Nodes[0].ID, status.AskNode, &is); err != nil || is.Name != "n1" {
		t.Errorf("%+v, %v after %d questions", is, err, asked.Load())
	}
}
