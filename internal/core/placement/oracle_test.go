package placement

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// The checks in this file share no logic with the planner.

func clone(c *Cluster) *Cluster {
	c = &Cluster{slices.Clone(c.Disks), slices.Clone(c.Groups), slices.Clone(c.Sets), slices.Clone(c.Ranges)}
	for i := range c.Ranges {
		c.Ranges[i].Owners = slices.Clone(c.Ranges[i].Owners)
	}
	return c
}

func fraction(from, end uint64) float64 {
	if from == end {
		return 1
	}
	return math.Ldexp(float64(end-from), -64)
}

func loads(c *Cluster, groups []int) []float64 {
	load := make([]float64, len(c.Disks))
	for i, r := range c.Ranges {
		for _, g := range groups {
			load[r.Owners[g]] += fraction(r.From, c.Ranges[(i+1)%len(c.Ranges)].From)
		}
	}
	return load
}

// survival holds the tolerated failures for each set, for each kind of domain, and for the quorum and the data.
type survival [4][6][2]int8

const (
	zones    = 0
	machines = 1
)

// tryFailures fails every combination of the domains of a range.
func tryFailures(c *Cluster, owners []int) (s survival) {
	for i, set := range c.Sets {
		for kind := range s[i] {
			ids, slots := make([]uint64, 0, 16), [16]int{}
			for _, g := range set.Groups {
				d, own := &c.Disks[owners[g]], uint64(1<<32+owners[g])
				id := [...]uint64{uint64(d.Zone), uint64(d.Machine), uint64(d.Node), cmp.Or(d.IndexDevice, own), cmp.Or(d.Device, own), own}[kind]
				if !slices.Contains(ids, id) {
					ids = append(ids, id)
				}
				if !d.IsDown {
					slots[slices.Index(ids, id)]++
				}
			}
			s[i][kind] = [2]int8{math.MaxInt8, math.MaxInt8}
			for alive := range uint(1) << len(ids) {
				left := 0
				for rest := alive; rest != 0; rest &= rest - 1 {
					left += slots[bits.TrailingZeros(rest)]
				}
				for j, need := range [2]int{len(set.Groups)/2 + 1, set.Data} {
					if left < need {
						s[i][kind][j] = min(s[i][kind][j], int8(len(ids)-bits.OnesCount(alive)-1))
					}
				}
			}
		}
	}
	return s
}

func (s survival) min(o survival) survival {
	for i := range s {
		for k := range s[i] {
			s[i][k] = [2]int8{min(s[i][k][0], o[i][k][0]), min(s[i][k][1], o[i][k][1])}
		}
	}
	return s
}

// census counts the ranges with each survival.
type census map[survival]int

func takeCensus(c *Cluster) census {
	all := make(census)
	for _, r := range c.Ranges {
		all[tryFailures(c, r.Owners)]++
	}
	return all
}

func (all census) worst() (worst survival) {
	isFirst := true
	for s, n := range all {
		if n > 0 && isFirst {
			worst, isFirst = s, false
		} else if n > 0 {
			worst = worst.min(s)
		}
	}
	return worst
}

// isFrozen reports whether a set contains a smaller set, and every move of its slots to another machine lowers a
// tolerance. Each machine must then keep its part of the smaller set.
func isFrozen(c *Cluster) bool {
	worst := takeCensus(c).worst()
	return slices.ContainsFunc(c.Sets[1:], func(set Set) bool {
		for _, r := range c.Ranges {
			for _, g := range set.Groups {
				for d, disk := range c.Disks {
					isUsed := slices.ContainsFunc(set.Groups, func(h int) bool { return r.Owners[h] == d })
					if !isUsed && !disk.IsLeaving && disk.Machine != c.Disks[r.Owners[g]].Machine &&
						tryFailures(c, with(r.Owners, g, d)).min(worst) == worst {
						return false
					}
				}
			}
		}
		return set.Groups[0] == 0
	})
}

// cut returns the index of the range that starts at a token, and splits a range if there is none.
func cut(c *Cluster, at uint64) int {
	i, found := slices.BinarySearchFunc(c.Ranges, at, func(r Range, at uint64) int { return cmp.Compare(r.From, at) })
	if !found {
		c.Ranges = slices.Insert(c.Ranges, i, Range{at, slices.Clone(c.Ranges[i-1].Owners), c.Ranges[i-1].Moving})
	}
	return i
}

// countRuns returns the most runs that a disk has in a group, and the number of the group's backends.
func countRuns(c *Cluster, g int) (most, backends int) {
	runs := make([]int, len(c.Disks))
	for i, r := range c.Ranges {
		if d := r.Owners[g]; i == 0 || c.Ranges[i-1].Owners[g] != d {
			if runs[d] == 0 {
				backends++
			}
			runs[d]++
		}
	}
	return slices.Max(runs), backends
}

// world is a cluster whose moves are checked.
type world struct {
	*Cluster
	t      testing.TB
	rng    *rand.Rand
	name   string
	moved  float64 // moved is the total width of the moves.
	rounds int
}

func (w *world) require(ok bool, format string, args ...any) {
	if !ok {
		w.t.Helper()
		w.t.Fatalf("%s: %s", w.name, fmt.Sprintf(format, args...))
	}
}

// apply carries out moves in random order, and checks the cluster after each move.
func (w *world) apply(moves []Move, isRebuild bool) {
	rand.New(rand.NewPCG(uint64(w.rounds), uint64(len(moves)))).Shuffle(len(moves), reflect.Swapper(moves))
	for _, m := range moves {
		cut(w.Cluster, m.From)
		cut(w.Cluster, m.End)
	}
	start, all := clone(w.Cluster), takeCensus(w.Cluster)
	for _, m := range moves {
		before, old, to := all.worst(), &w.Disks[m.Old], &start.Disks[m.New]
		w.require(!to.IsDown && !to.IsLeaving && !to.IsFixed && !old.IsFixed, "%+v uses a forbidden disk", m)
		w.require(old.IsLeaving || !isRebuild && !old.IsDown, "%+v takes a slot that must stay", m)
		for i := cut(w.Cluster, m.From); i < len(w.Ranges) && w.Ranges[i].From <= m.End-1; i++ {
			r, first := w.Ranges[i], start.Ranges[i].Owners
			w.require(r.Owners[m.Group] == m.Old, "%+v names the wrong owner", m)
			w.require(isRebuild && old.IsDown || slices.Equal(r.Owners, first) && r.Moving == nil, "%+v is its range's second move", m)
			for _, set := range w.Sets {
				serves := func(g int) bool {
					return r.Owners[g] == m.New || first[g] == m.New || slices.Contains(r.Moving, Slot{g, m.New})
				}
				w.require(!slices.Contains(set.Groups, m.Group) || !slices.ContainsFunc(set.Groups, serves), "%+v shares a disk", m)
			}
			all[tryFailures(w.Cluster, r.Owners)]--
			r.Owners[m.Group] = m.New
			all[tryFailures(w.Cluster, r.Owners)]++
		}
		after := all.worst()
		w.require(old.MayLower || after.min(before) == before, "%+v lowers the tolerance from %v to %v", m, before, after)
		runs, _ := countRuns(w.Cluster, m.Group)
		w.require(runs <= 256, "%+v leaves %d runs", m, runs)
		bytes := fraction(m.From, m.End) * w.Groups[m.Group].Bytes
		to.Room -= bytes
		w.require(bytes == 0 || to.Room > -1e-9*to.Size, "%+v exceeds the room", m)
		w.Disks[m.New].Room -= bytes
		old.Room += bytes
		w.moved += fraction(m.From, m.End)
	}
	w.Ranges = slices.CompactFunc(w.Ranges, func(a, b Range) bool { return slices.Equal(a.Owners, b.Owners) && slices.Equal(a.Moving, b.Moving) })
	for d := range w.Disks {
		w.Disks[d].Backends = nil
	}
}

// settle applies the rounds of Next, and returns the last error.
func (w *world) settle() error {
	for range 400 {
		moves, err := w.Next()
		if len(moves) == 0 {
			return err
		}
		w.apply(moves, false)
		w.rounds++
	}
	w.require(false, "the rounds do not end")
	return nil
}

// ideal returns the best tolerance of machine failures for a set, an upper bound for the usable space at that
// tolerance, and the most even loads. It tries every way to divide a range's slots among the machines, to learn how
// many slots any k machines can hold together. The k largest machines then leave the rest to the others.
func ideal(c *Cluster, set Set) (best [2]int8, usable float64, load []float64) {
	n, byMachine, position := len(set.Groups), make([][]int, 0), make([]int, len(c.Disks))
	for d, disk := range c.Disks {
		for len(byMachine) <= disk.Machine {
			byMachine = append(byMachine, nil)
		}
		if !disk.IsLeaving {
			position[d] = len(byMachine[disk.Machine])
			byMachine[disk.Machine] = append(byMachine[disk.Machine], d)
		}
	}
	slices.SortStableFunc(byMachine, func(a, b []int) int { return len(b) - len(a) })
	most := make([]float64, n+1)
	nested := slices.DeleteFunc(slices.Clone(c.Sets), func(s Set) bool { return len(s.Groups) >= n || s.Groups[0] != 0 })
	nested = append(nested, code(set.Data, n))
	var bestOfAll []int8
	var divide func(counts, owners []int)
	divide = func(counts, owners []int) {
		if m := len(counts); len(owners) < n {
			for k := 1; m < len(byMachine) && k <= min(len(byMachine[m]), n-len(owners)) && (m == 0 || k <= counts[m-1]); k++ {
				divide(append(counts, k), append(owners, byMachine[m][:k]...))
			}
			return
		}
		// The smaller sets get the slots that are spread best.
		owners = slices.Clone(owners)
		rank := func(d int) int { return position[d] }
		slices.SortStableFunc(owners, func(a, b int) int { return rank(a) - rank(b) })
		var t []int8
		for i, s := range tryFailures(&Cluster{Disks: c.Disks, Sets: nested}, owners) {
			if i < len(nested) {
				t = append(t, s[machines][:]...)
			}
		}
		if slices.Compare(t, bestOfAll) > 0 {
			bestOfAll, best = t, [2]int8(t[len(t)-2:])
			clear(most)
		}
		for k, sum := 0, 0; k < n && slices.Equal(t, bestOfAll); k++ {
			if k < len(counts) {
				sum += counts[k]
			}
			most[k+1] = max(most[k+1], float64(sum))
		}
	}
	divide(nil, nil)
	usable, load = evenLoads(c, set, byMachine, most)
	return best, usable, load
}

// evenLoads returns the usable space and the most even loads if any k machines hold at most most[k] slots of a range.
func evenLoads(c *Cluster, set Set, byMachine [][]int, most []float64) (usable float64, load []float64) {
	n := len(set.Groups)
	held := func(disks []int, perGroup float64) (sum float64) {
		for _, d := range disks {
			sum += min(1, c.Disks[d].Size/perGroup)
		}
		return sum
	}
	// Find the most bytes per group that the smaller machines can hold. Then repeat for the k larger machines.
	load = make([]float64, len(c.Disks))
	for m := len(byMachine); m > 0; {
		slots, larger := most[min(m, n)], 0
		perGroup := largest(func(perGroup float64) bool {
			slices.SortStableFunc(byMachine[:m], func(a, b []int) int { return cmp.Compare(held(b, perGroup), held(a, perGroup)) })
			rest := 0.0
			for k := m - 1; k >= 0; k-- {
				rest += held(byMachine[k], perGroup)
				if most[min(k, n)]+rest < slots-1e-9 {
					larger = k
					return false
				}
			}
			return true
		})
		usable = cmp.Or(usable, perGroup*float64(set.Data))
		for _, d := range slices.Concat(byMachine[larger:m]...) {
			load[d] = held([]int{d}, perGroup)
		}
		m = larger
	}
	return usable, load
}

func largest(fits func(float64) bool) float64 {
	low, high := 1.0, 1e18
	for range 30 {
		if mid := math.Sqrt(low * high); fits(mid) {
			low = mid
		} else {
			high = mid
		}
	}
	return low
}
