package layout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRemoveLostNodes loses two nodes after random changes, with moves in every phase.
func TestRemoveLostNodes(t *testing.T) {
	testmain.Slow(t)
	removed := 0
	seeds := testmain.Size(10, 30)
	for seed := range uint64(seeds) {
		w := &walk{t: t, r: rand.New(rand.NewPCG(seed, 2)), random: source(fmt.Sprint(seed)), done: map[string]int{}}
		w.now = snapshot(t, made(t, plan(3+w.r.IntN(8), 3)))
		for range w.r.IntN(25) {
			w.step()
		}
		before := w.now
		lost := []foci.NodeID{before.Backend(w.backend()).Node, before.Backend(w.backend()).Node}
		if !w.take("remove lost nodes")(before.EditMembers().RemoveLostNodes(lost)) {
			continue
		}
		removed++
		if slices.ContainsFunc(w.now.Backends, func(b Backend) bool { return slices.Contains(lost, b.Node) }) {
			t.Fatalf("seed %d: a lost node still has a backend", seed)
		}
		for range 10 {
			if err := checkTakeover(before, w.now, w.r.Uint64()); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		w.settle()
	}
	if removed < seeds*2/5 {
		t.Errorf("only %d removals were possible", removed)
	}
}

// checkTakeover checks that a prefix changes its owner only if that owner is lost. The new owner must merge from
// every complete replica, and must not wait for another new owner.
func checkTakeover(before, after *Snapshot, prefix uint64) error {
	changed := map[foci.Group]foci.BackendID{}
	for g := range after.Ring.Groups() {
		old, _ := before.Ring.OwnerAt(g, prefix)
		if now, _ := after.Ring.OwnerAt(g, prefix); now.Backend != old.Backend {
			changed[g] = now.Backend
			if after.Backend(old.Backend) != nil || !after.Merging(g, prefix) || after.OwnedSince(prefix) != after.Epoch {
				return fmt.Errorf("group %d: %016x has left a surviving backend, or moved without a seal and a merge", g, prefix)
			}
		}
	}
	for _, to := range changed {
		var sources []ring.Member
		for _, f := range after.Fragments(after.MoveTo(to)) {
			if overlap(f.TokenRanges, []ring.TokenRange{{First: prefix, Last: prefix}}) {
				sources = f.Owners
			}
		}
		for g := range after.Ring.Groups() {
			isSource := slices.ContainsFunc(sources, func(o ring.Member) bool { return o.Group == g })
			if _, isNew := changed[g]; isNew && isSource || !after.Merging(g, prefix) && !isSource {
				return fmt.Errorf("%016x has the sources %v, which is wrong for group %d", prefix, sources, g)
			}
		}
	}
	return nil
}

// TestRemoveLostNodesAcceptsOnlyBlockedMoves checks which moves may skip an old owner that is down. A move that
// skipped a surviving owner could lose an acknowledged write.
func TestRemoveLostNodesAcceptsOnlyBlockedMoves(t *testing.T) {
	// Node i has one backend, in group i%groups+1.
	lose := func(l *Layout, nodes ...int) *Layout {
		var ids []foci.NodeID
		for _, i := range nodes {
			ids = append(ids, l.Nodes[i].ID)
		}
		return must(t)(l.EditMembers().RemoveLostNodes(ids))
	}
	healthy := made(t, plan(6, 3))
	draining := must(t)(healthy.EditMembers().Change(&Change{RemoveNodes: []foci.NodeID{healthy.Nodes[0].ID}}, nil))
	draining = must(t)(draining.EditMoves().SwitchMove(draining.Moves[0].To))

	refilling := made(t, plan(8, 4))
	refilling.DefaultGroups = []foci.Group{1, 2, 3}
	for _, b := range refilling.Backends {
		if b.Group <= 2 {
			refilling = must(t)(refilling.EditMoves().Claim(b.ID, foci.Birth{1}, false))
		}
	}

	for name, c := range map[string]struct {
		after    *Layout
		accepted bool
	}{
		"one group":                         {lose(healthy, 2), false},
		"one group while another merges":    {lose(draining, 2), false},
		"blocked moves in unrelated groups": {lose(refilling, 3), false},
		"two groups":                        {lose(healthy, 1, 2), true},
		"two groups in separate changes":    {lose(lose(healthy, 1), 2), true},
		"two groups while the third merges": {lose(draining, 1, 2), true},
	} {
		if len(c.after.Moves) == 0 {
			t.Errorf("%s: the layout has no moves", name)
		}
		for _, m := range must(t)(Parse([]byte(encoded(t, c.after)))).Moves {
			if m.Accepted != c.accepted || m.AwaitAll != c.accepted {
				t.Errorf("%s: the move in group %d has Accepted = %v, want %v", name, m.Group, m.Accepted, c.accepted)
			}
		}
	}
}
