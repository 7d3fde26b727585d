package healplan

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// TestRebuildKeepsTolerance uses a layout in which groups 1 and 2 share hardware, but no range has two replicas on
// it. The ranges of the failed disk a0 must not go to the disk of group 1 on that hardware (invariant 1).
func TestRebuildKeepsTolerance(t *testing.T) {
	for name, c := range map[string]struct {
		nodes   []string
		unsafe  string // unsafe is the disk of group 1 that shares hardware with the disk b0 of group 2.
		connect func(*world)
	}{
		"node": {[]string{"a=1", "b=2,1", "c=3", "d=1", "e=2"}, "b1", func(*world) {}},
		"machine": {[]string{"a=1", "b=2", "c=3", "d=1", "e=2", "f=1"}, "f0", func(w *world) {
			w.places[w.l.NodeNamed("b").ID], w.places[w.l.NodeNamed("f").ID] = layout.Place{Machine: "m"}, layout.Place{Machine: "m"}
		}},
		"device": {[]string{"a=1", "b=2", "c=3", "d=1", "e=2", "f=1"}, "f0", func(w *world) {
			w.disks[w.named["b0"]].device, w.disks[w.named["f0"]].device = 7, 7
		}},
	} {
		t.Run(name, func(t *testing.T) {
			const third = 1 << 64 / 3
			w := newWorld(t, c.nodes)
			c.connect(w)
			next := w.l.Clone()
			points := map[string]layout.Point{"a0": 0, "d0": third, c.unsafe: 2 * third, "b0": 0, "e0": third, "c0": 0}
			for i := range next.Backends {
				next.Backends[i].Points = []layout.Point{points[next.Backends[i].Dir]}
			}
			_ = w.commit(next, nil)

			w.disks[w.named["a0"]].state = healing.Failed
			w.disks[w.named["d0"]].state = healing.Recovering
			var last Decision
			for range 12 {
				w.now += time.Minute
				_, last = w.decide()
			}
			if len(w.l.Moves) > 0 || len(last.Waits) != 2 || last.Waits[0].Reason != healing.LessTolerance {
				t.Fatalf("with only an unsafe target: moves %v, waits %+v", w.l.Moves, last.Waits)
			}

			w.disks[w.named["d0"]].state = healing.Serving
			w.decide()
			want := []string{"a0 33% draining", c.unsafe + " 33%", "d0 33%, copying from a0 33%"}
			slices.Sort(want)
			if got := w.describe([]foci.Group{1}); !slices.Equal(got, want) {
				t.Errorf("with a safe target: got %q, want %q", got, want)
			}
		})
	}
}
