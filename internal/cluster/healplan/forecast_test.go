package healplan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// outcomeOfFailure lets a disk fail, and returns the reason why healing does not rebuild it, or "". It changes no layout.
func (w *world) outcomeOfFailure(id foci.BackendID) healing.Reason {
	seen, decider := w.observe(), New()
	seen.Disks[id] = healing.Disk{State: healing.Failed}
	for now := time.Duration(0); ; now += time.Minute {
		if d := decider.Step(now, w.l, seen); d.Action != nil {
			return ""
		} else if d.Waits[0].Reason != healing.Delay {
			return d.Waits[0].Reason
		}
	}
}

// TestForecastAgreesWithHealing fills random clusters unevenly, and then lets each disk fail.
func TestForecastAgreesWithHealing(t *testing.T) {
	testmain.Slow(t)
	outcomes := map[healing.Reason]int{}
	for seed := range uint64(testmain.Size(12, 200)) {
		dice := rand.New(rand.NewPCG(seed, 0))
		var nodes []string
		for g := range 3 {
			nodes = append(nodes, fmt.Sprintf("%c=%d", 'a'+g, g+1)+strings.Repeat(fmt.Sprint(",", g+1), dice.IntN(4)))
		}
		w := newWorld(t, nodes)
		w.size = int64(400+dice.IntN(400)) << 20
		for _, b := range w.l.Backends {
			w.disks[b.ID].foreign = int64(200+dice.IntN(500)) << 20
		}
		gaps, p := new(Forecaster).Forecast(w.l, w.observe()), newPlanner(w.l, w.observe())
		for _, b := range w.l.Backends {
			outcome := w.outcomeOfFailure(b.ID)
			outcomes[outcome]++
			i := slices.IndexFunc(gaps, func(g Gap) bool { return g.Group == b.Group })
			if i < 0 && outcome != "" || i >= 0 && gaps[i].Backend == b.ID && gaps[i].Reason != outcome {
				t.Fatalf("seed %d: the failure of %s has the outcome %q, but the forecast is %+v", seed, b.Dir, outcome, gaps)
			}
			// The hardest disk must reveal a lack of room, because a forecast skips most disks of a large cluster.
			members := slices.DeleteFunc(slices.Clone(p.cluster.Backends), func(m *healing.Backend) bool { return m.Group != b.Group })
			if outcome == healing.NoRoom && gaps[i].Backend != p.hardest(members).ID {
				t.Errorf("seed %d: %s does not fit, although the hardest disk of its group does", seed, b.Dir)
			}
		}
	}
	if outcomes[""] == 0 || outcomes[healing.NoRoom] == 0 || outcomes[healing.NoTarget] == 0 {
		t.Errorf("some outcomes have not occurred: %v", outcomes)
	}
}

// BenchmarkForecast uses 100 nodes with 12 disks each.
func BenchmarkForecast(b *testing.B) {
	var nodes []string
	for i := range 100 {
		nodes = append(nodes, fmt.Sprintf("n%d-=%d", i, i%3+1)+strings.Repeat(fmt.Sprint(",", i%3+1), 11))
	}
	w := newWorld(b, nodes)
	for i, backend := range w.l.Backends {
		w.disks[backend.ID].device = uint64(i + 1)
	}
	for percent, want := range map[int64]int{50: 0, 95: 3} {
		b.Run(fmt.Sprint(percent, "% full"), func(b *testing.B) {
			w.size = 4 * percent * diskSize
			f, seen := new(Forecaster), w.observe()
			for b.Loop() {
				if gaps := f.Forecast(w.l, seen); len(gaps) != want {
					b.Fatalf("the gaps are %+v, want %d", gaps, want)
				}
			}
		})
	}
}
