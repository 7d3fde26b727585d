package peer

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestReachable: one line for each loss and each return of a peer, and a warning only for
// one that was there.
func TestReachable(t *testing.T) {
	var out bytes.Buffer
	r := reachabilityLog{log: slog.New(slog.NewTextHandler(&out, nil))}
	tell := func(state link.State) string {
		out.Reset()
		r.observe(&mesh.PeerEvent{Peer: mesh.Identity{Node: foci.NodeID{1}}, State: state, Up: state == link.Up}, "n2")
		_, line, _ := strings.Cut(out.String(), " level=")
		return line
	}
	for i, step := range []struct {
		state link.State
		want  string
	}{
		{link.Down, "INFO msg=\"peer not reached yet\" peer=n2"},
		{link.Up, "INFO msg=\"peer reached\" peer=n2"},
		{link.Suspect, ""},
		{link.Up, ""},
		{link.Down, "WARN msg=\"peer unreachable\" peer=n2"},
		{link.Down, ""},
		{link.Up, "WARN msg=\"peer reachable again\" peer=n2 after="},
	} {
		if got := tell(step.state); !strings.HasPrefix(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d, %v: %q, want %q", i, step.state, got, step.want)
		}
	}
}
