package placement

import (
	"reflect"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// store gives each group the same amount of data, and lets the disks become 90% full.
func (w *world) store(bytes float64) {
	for g := range w.Groups {
		w.Groups[g].Bytes = bytes
	}
	for d, load := range loads(w.Cluster, indexes(len(w.Groups))) {
		w.Disks[d].Room = 0.9*w.Disks[d].Size - load*bytes
	}
}

// disorderly returns a cluster with all kinds of domains, whose slots lie on random disks.
func disorderly(t *testing.T, seed int) *world {
	sets := [][]Set{
		{code(1, 2)},
		{code(1, 3)},
		{code(1, 3), code(2, 3)},
		{code(1, 5)},
		{code(1, 3), code(2, 4)},
		{code(1, 3), code(4, 6)},
		{code(1, 3), {Groups: []int{1, 2, 3}, Data: 2}},
		{code(1, 2), code(1, 3), code(3, 5)},
	}
	w := newWorld(t, seed, sets[seed%len(sets)]...)
	zones, machines := 1+w.rng.IntN(3), 1+w.rng.IntN(7)
	for i := range len(w.Groups) + w.rng.IntN(6) {
		m := w.rng.IntN(machines)
		w.addRandom(m, 1)
		d := &w.Disks[i]
		d.Zone, d.Node = m%zones, 2*m+w.rng.IntN(2)
		d.Device, d.IndexDevice = uint64(w.rng.IntN(4)/3*(m+1)), uint64(w.rng.IntN(2)*(m+1))
	}
	for range w.rng.IntN(8) {
		cut(w.Cluster, w.rng.Uint64())
	}
	for i := range w.Ranges {
		w.Ranges[i].Owners = w.rng.Perm(len(w.Disks))[:len(w.Groups)]
	}
	w.store(w.rng.Float64() * 6 * tb)
	return w
}

// TestFaults plans while disks fail, leave and fill up, while moves run, and while moves get canceled.
func TestFaults(t *testing.T) {
	const contestedDetour = 2917 // With this seed, two layers compete for the same slot.
	for _, seed := range append(indexes(testmain.Size(100, 5000)), contestedDetour) {
		w := disorderly(t, seed)
		for range 5 {
			d := &w.Disks[w.rng.IntN(len(w.Disks))]
			d.IsDown, d.IsLeaving, d.IsFixed = w.rng.IntN(4) == 0, w.rng.IntN(3) == 0, w.rng.IntN(12) == 0
			d.MayLower = d.IsLeaving && w.rng.IntN(4) == 0
			if r, old := &w.Ranges[w.rng.IntN(len(w.Ranges))], w.rng.IntN(len(w.Disks)); !slices.Contains(r.Owners, old) {
				r.Moving = []Slot{{w.rng.IntN(len(w.Groups)), old}}
			}
			plan, isRebuild := (*Cluster).Next, w.rng.IntN(3) == 0
			if isRebuild {
				plan = (*Cluster).Evacuate
			}
			input := clone(w.Cluster)
			moves, _ := plan(w.Cluster)
			w.require(reflect.DeepEqual(input, w.Cluster), "the planner has modified its input")
			again, _ := plan(input)
			w.require(slices.Equal(moves, again), "the same input gives other moves")
			w.apply(slices.DeleteFunc(moves, func(Move) bool { return w.rng.IntN(4) == 0 }), isRebuild)
			for i := range w.Ranges {
				w.Ranges[i].Moving = nil
			}
		}
		err := w.settle()
		for d, load := range loads(w.Cluster, indexes(len(w.Groups))) {
			w.require(err != nil || load == 0 || !w.Disks[d].IsLeaving || w.Disks[d].IsFixed, "disk %d stays without a reason", d)
		}
	}
}

func (w *world) settleUnchecked() {
	c, moves, err := w.Settle()
	w.require(err == nil, "Settle: %v", err)
	w.Cluster = c
	for _, m := range moves {
		w.moved += fraction(m.From, m.End)
	}
}

// TestAging checks that a long history, which ends with few disks, does not fragment the ring.
func TestAging(t *testing.T) {
	testmain.Slow(t)
	for _, mix := range []int{0, 4}[:testmain.Size(1, 2)] {
		w := newWorld(t, mix, mixes[mix].sets...)
		for m := range 20 {
			w.addRandom(m, 3)
		}
		w.fill()
		for step := range 340 {
			w.change(step < 300)
			w.settleUnchecked()
			runs, backends := w.shape()
			w.require(runs < maxRuns, "step %d leaves %d runs", step, runs)
			if step%100 == 99 || step == 339 {
				t.Logf("%s, step %d: %d ranges, at most %d runs, %.1f backends", mixes[mix].name, step, len(w.Ranges), runs, backends)
			}
		}
	}
}

// BenchmarkPlan plans for 4 machines with one disk, and for 100 machines with 12 disks.
func BenchmarkPlan(b *testing.B) {
	for _, c := range []struct {
		name                        string
		zones, machines, disks, mix int
	}{{"small", 1, 4, 1, 0}, {"replicas", 1, 100, 12, 0}, {"coded", 1, 100, 12, 4}, {"zones", 3, 100, 12, 4}} {
		w := newWorld(b, 1, mixes[c.mix].sets...)
		grow := func(from, end int) {
			for m := from; m < end; m++ {
				w.addRandom(m, c.disks)
			}
			for d := range w.Disks {
				w.Disks[d].Zone = w.Disks[d].Machine % c.zones
			}
		}
		run := func(name string, plan func()) {
			start := w.Cluster
			b.Run(c.name+"/"+name, func(b *testing.B) {
				for b.Loop() {
					w.Cluster = start
					plan()
				}
				runs, backends := w.shape()
				b.ReportMetric(float64(runs), "runs")
				b.ReportMetric(backends, "backends")
			})
		}
		grow(0, c.machines)
		run("fill", w.fill)
		grow(c.machines, c.machines+1)
		run("add", w.settleUnchecked)
		for d := range c.disks {
			w.Disks[d].IsLeaving = true
		}
		run("remove", w.settleUnchecked)
		run("idle", w.settleUnchecked)
		grow(c.machines+1, c.machines*13/10+1)
		run("grow", w.settleUnchecked)
	}
}
