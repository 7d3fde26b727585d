package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

const tb = 1e12

// code returns the set of the first n groups.
func code(data, n int) Set { return Set{Groups: indexes(n), Data: data} }

var mixes = []struct {
	name string
	sets []Set
}{
	{"3", []Set{code(1, 3)}},
	{"5", []Set{code(1, 5)}},
	{"4+2", []Set{code(4, 6)}},
	{"3,4+2", []Set{code(1, 3), code(4, 6)}},
	{"5,4+2", []Set{code(1, 5), code(4, 6)}},
	{"3,5,4+2,1", []Set{code(1, 3), code(1, 5), code(4, 6), {Groups: []int{6}, Data: 1}}},
}

func newWorld(t testing.TB, seed int, sets ...Set) *world {
	n := 0
	for _, set := range sets {
		n = max(n, slices.Max(set.Groups)+1)
	}
	c := &Cluster{Sets: sets, Groups: make([]Group, n), Ranges: []Range{{Owners: slices.Repeat([]int{NoDisk}, n)}}}
	return &world{Cluster: c, t: t, rng: rand.New(rand.NewPCG(uint64(seed), 0)), name: fmt.Sprint("seed ", seed)}
}

// add adds disks to a machine. The sizes are in terabytes.
func (w *world) add(machine int, sizes ...float64) {
	for _, size := range sizes {
		w.Disks = append(w.Disks, Disk{Machine: machine, Node: machine, Size: size * tb, Room: math.Inf(1)})
	}
}

func (w *world) addRandom(machine, disks int) {
	for range disks {
		w.add(machine, []float64{2, 4, 4, 8, 12, 16, 20}[w.rng.IntN(7)])
	}
}

func (w *world) fill() {
	c, err := w.Fill()
	w.require(err == nil, "Fill: %v", err)
	w.Cluster = c
}

// change adds or removes a random disk or machine. It keeps at least seven disks and three machines.
func (w *world) change(mayAdd bool) {
	staying := slices.DeleteFunc(indexes(len(w.Disks)), func(d int) bool { return w.Disks[d].IsLeaving })
	chosen, isMachine := staying[w.rng.IntN(len(staying))], w.rng.IntN(2) == 0
	var leaving []int
	left, unused := make(map[int]bool), 0
	for _, d := range staying {
		unused = max(unused, w.Disks[d].Machine+1)
		if d == chosen || isMachine && w.Disks[d].Machine == w.Disks[chosen].Machine {
			leaving = append(leaving, d)
		} else {
			left[w.Disks[d].Machine] = true
		}
	}
	switch {
	case (!mayAdd || w.rng.IntN(2) == 0) && len(left) >= 3 && len(staying)-len(leaving) >= 7:
		for _, d := range leaving {
			w.Disks[d].IsLeaving, w.Disks[d].MayLower = true, true
		}
	case isMachine:
		w.addRandom(unused, 1+w.rng.IntN(4))
	default:
		w.addRandom(w.Disks[chosen].Machine, 1)
	}
}

// shape returns the most runs of a backend, and the average number of backends on a disk.
func (w *world) shape() (runs int, backends float64) {
	staying := slices.DeleteFunc(slices.Clone(w.Disks), func(d Disk) bool { return d.IsLeaving })
	for g := range w.Groups {
		most, n := countRuns(w.Cluster, g)
		runs, backends = max(runs, most), backends+float64(n)/float64(len(staying))
	}
	return runs, backends
}

// requireStable checks that neither free space, the amount of data, new names nor an outage causes a move.
func (w *world) requireStable() {
	c := clone(w.Cluster)
	for g := range c.Groups {
		c.Groups[g].Bytes = w.rng.Float64() * tb
	}
	for i := range c.Disks {
		d := &c.Disks[i]
		d.Room, d.Machine = w.rng.Float64()*d.Size, 1000-d.Machine
	}
	for range 2 {
		moves, _ := c.Next()
		w.require(len(moves) == 0, "unchanged hardware causes %d moves", len(moves))
		c.Disks[w.rng.IntN(len(c.Disks))].IsDown = true
	}
}

type series []float64

func (s series) mean() (mean float64) {
	for _, x := range s {
		mean += x / float64(len(s))
	}
	return mean
}

func (s series) String() string {
	return fmt.Sprintf("%.3f (%.3f to %.3f)", s.mean(), slices.Min(s), slices.Max(s))
}

// perLayer converts the loads of nested sets to the loads of the groups that each set adds.
func (w *world) perLayer(load func(Set) []float64) (all [][]float64) {
	for i, set := range w.Sets {
		all = append(all, load(set))
		if i > 0 && set.Groups[0] == 0 {
			for d, inner := range load(w.Sets[i-1]) {
				all[i][d] -= inner
			}
		}
	}
	return all
}

func (w *world) actualLoads() [][]float64 {
	return w.perLayer(func(set Set) []float64 { return loads(w.Cluster, set.Groups) })
}

func (w *world) idealLoads() [][]float64 {
	return w.perLayer(func(set Set) []float64 {
		_, _, load := ideal(w.Cluster, set)
		return load
	})
}

// distance returns the least width that must move to get from some loads to others.
func distance(before, after [][]float64) (sum float64) {
	for i := range before {
		for d := range before[i] {
			sum += max(0, before[i][d]-after[i][d])
		}
	}
	return sum
}

// figures holds the measurements of TestHistories. Space and movement are relative to their bounds.
type figures struct{ space, crowdedSpace, frozenSpace, movement, rounds, backends series }

// checkFinal compares a final placement with the best tolerance and space.
func (w *world) checkFinal(f *figures, wasFrozen bool) {
	w.requireStable()
	worst, staying := takeCensus(w.Cluster).worst(), make(map[int]bool)
	for _, d := range w.Disks {
		if !d.IsLeaving {
			staying[d.Machine] = true
		}
	}
	for i, set := range w.Sets {
		best, usable, _ := ideal(w.Cluster, set)
		w.require(worst[i][machines] == best, "set %d tolerates %v machines, want %v", i, worst[i][machines], best)
		space := w.Space(i).Usable / usable
		w.require(space < 1.001, "set %d has %.3f of the upper bound", i, space)
		if wasFrozen && isFrozen(w.Cluster) {
			f.frozenSpace = append(f.frozenSpace, space)
			continue
		}
		if len(w.Sets) > 1 && len(staying) <= 8 {
			// The bound ignores that the sets compete for the same few places.
			w.require(space >= 0.75 || len(w.Sets) > 2 && space >= 0.4, "set %d has %.3f of the best space", i, space)
			f.crowdedSpace = append(f.crowdedSpace, space)
			continue
		}
		w.require(space >= 0.95, "set %d has %.3f of the best space", i, space)
		f.space = append(f.space, space)
	}
	_, backends := w.shape()
	f.backends = append(f.backends, backends)
}

// checkChange changes the hardware, and compares the moves with the least movement.
func (w *world) checkChange(f *figures) {
	before, actual, wasFrozen := w.idealLoads(), w.actualLoads(), isFrozen(w.Cluster)
	w.moved, w.rounds = 0, 0
	w.change(true)
	err := w.settle()
	w.require(err == nil, "Next: %v", err)
	after := w.idealLoads()
	least := distance(before, after)
	f.movement, f.rounds = append(f.movement, w.moved/least), append(f.rounds, float64(w.rounds))
	if wasFrozen && !isFrozen(w.Cluster) {
		// The ideal loads were out of reach before the change. See TestFrozenCluster.
		least = max(least, distance(actual, after))
	}
	w.require(w.moved <= 2*least, "moved %.3f rings, but %.3f are enough", w.moved, least)
	w.checkFinal(f, wasFrozen)
}

// TestHistories adds and removes random hardware. With -v, it prints the figures of the planner's documentation.
func TestHistories(t *testing.T) {
	for i, mix := range mixes {
		t.Run(mix.name, func(t *testing.T) {
			if i > 0 {
				testmain.Slow(t)
			}
			var f figures
			for seed := range testmain.Size(7, 64) {
				w := newWorld(t, seed, mix.sets...)
				for m := 0; m < []int{3, 4, 5, 6, 8, 12, 25, 100}[seed%8] || len(w.Disks) < 7; m++ {
					w.addRandom(m, 1+w.rng.IntN(4))
				}
				w.fill()
				w.settleUnchecked()
				w.checkFinal(&f, false)
				for step := range 6 {
					w.name = fmt.Sprintf("seed %d, step %d", seed, step)
					w.checkChange(&f)
				}
			}
			t.Logf("space %v, movement %v, rounds %v, backends %v", f.space, f.movement, f.rounds, f.backends)
			if f.crowdedSpace != nil {
				t.Logf("space on up to eight machines %v", f.crowdedSpace)
			}
			if f.frozenSpace != nil {
				t.Logf("space while frozen %v", f.frozenSpace)
			}
			if f.movement.mean() > 1.3 || f.crowdedSpace != nil && f.crowdedSpace.mean() < 0.95 {
				t.Error("the average movement or space is too far from its bound")
			}
		})
	}
}

// TestFrozenCluster shows that no planner can meet the bounds that TestHistories waives for frozen clusters.
func TestFrozenCluster(t *testing.T) {
	w := equal(t, 6, 1, code(1, 3), code(4, 6))
	for m := range 3 {
		w.add(m, 9)
	}
	w.mustSettle(nil)
	w.require(isFrozen(w.Cluster), "a slot can move to another machine")
	_, usable, _ := ideal(w.Cluster, w.Sets[0])
	w.require(usable > 10*tb, "the bound is only %g", usable)
	w.requireSpace(0, 2)

	before, actual := w.idealLoads(), w.actualLoads()
	w.add(6, 1)
	// The small machines must give up this much before the replicas have 0.95 of their best space.
	_, usable, _ = ideal(w.Cluster, w.Sets[0])
	needed := 0.0
	for d, load := range actual[0] {
		needed += max(0, load-w.Disks[d].Size/(0.95*usable))
	}
	// The further shards must then take the place of those replicas.
	after := w.idealLoads()
	needed += distance(actual[1:], after[1:])
	w.require(needed > 2*distance(before, after), "%.3f rings are enough", needed)
	w.moved = 0
	w.mustSettle(nil)
	w.requireSpace(0, usable/tb)
	w.require(w.moved <= 2*needed, "moved %.3f rings, but %.3f are enough", w.moved, needed)
}

// The smallest machine must take a slot of every range. It must get shards, because no later move can exchange them.
func TestShrinkingToTightSet(t *testing.T) {
	for _, mix := range mixes[3:] {
		for leaving := range 6 {
			w := newWorld(t, leaving, mix.sets...)
			for m, sizes := range [][]float64{{4, 2}, {20, 2}, {2, 12}, {8, 16, 4}, {20}, {16}, {2}} {
				w.add(m, sizes...)
			}
			w.fill()
			w.settleUnchecked()
			for d := range w.Disks {
				w.Disks[d].IsLeaving = w.Disks[d].Machine == leaving
			}
			w.mustSettle(nil)
			_, usable, _ := ideal(w.Cluster, w.Sets[0])
			space := w.Space(0).Usable / usable
			w.require(space > 0.75, "%s: the replicas have %.3f of the best space", mix.name, space)
		}
	}
}
