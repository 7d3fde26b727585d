package rollback

import (
	"testing"

	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestRepeatedResponsesKeepTheVerdict counts how often a verdict is computed. Each computation walks the
// layout, so one for every response would be quadratic in the number of nodes.
func TestRepeatedResponsesKeepTheVerdict(t *testing.T) {
	cfg, id := node(t, vfs.NewCrashable())
	r, other := New(cfg), cfg.Host.Layout().Nodes[1].ID
	if v := r.Validate(id); v != diskgen.Undecided {
		t.Fatalf("verdict %v before the first response", v)
	}
	computed := map[*verdict]bool{}
	for range 10 {
		r.handleReply(other, new(wire.GenerationsReply), r.local.Load())
		if v := r.Validate(id); v != diskgen.InQuorum {
			t.Fatalf("verdict %v after a response without contradictions", v)
		}
		computed[(*r.local.Load())[id].verdict.Load()] = true
	}
	if len(computed) != 1 {
		t.Errorf("the verdict was computed %d times, want once", len(computed))
	}
	later := wire.Generation{Backend: id, Birth: cfg.Backends[id].Directory().Birth(), End: wire.LogPos{Segment: 99}}
	r.handleReply(other, &wire.GenerationsReply{Known: []wire.Generation{later}}, r.local.Load())
	if v := r.Validate(id); v != diskgen.RolledBack {
		t.Errorf("verdict %v after a contradiction", v)
	}
}
