package capacity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
)

const (
	worthwhile = 1.15 // worthwhile is the smallest factor of usable space that justifies a conversion made only to gain space.
	noise      = 1.03 // noise is the factor by which two equally good placements can differ.
	shardCost  = 0.02 // shardCost is the fraction of space that a code must gain to justify each additional shard.
	maxTrials  = 3    // maxTrials limits how many candidates the planner evaluates in full for one piece of advice.
)

// Advice is a redundancy that suits the disks better than the present default.
type Advice struct {
	Choice
	Before  int64  // Before is the present usable space.
	Benefit string // Benefit completes "run the command to".
}

// String describes the advice. It includes the command to run, unless the conversion would be refused.
func (a *Advice) String() string {
	figures := fmt.Sprintf("%v usable instead of %v", display.Size(a.Usable), display.Size(a.Before))
	if a.Lacks > 0 {
		return fmt.Sprintf("%s would give %s, but a disk lacks %v for the conversion", a.Describe(), figures, display.Size(a.Lacks))
	}
	return fmt.Sprintf("run foci redundancy %v to %s: %s", a.Redundancy, a.Benefit, figures)
}

// Advise returns a safer redundancy, or else a more economical one. The result is nil if the default suits the disks.
func (c *Cluster) Advise() *Advice {
	if safer := c.Safer(); safer != nil {
		return safer
	}
	now, err := c.Present()
	if err != nil || !c.IsMeasured() || c.Outage != "" {
		return nil
	}
	candidates := All()
	if len(c.newBuckets().Groups) < now.Replicas && !now.IsCoded() { // Do not advise fewer replicas while some are missing.
		candidates = slices.DeleteFunc(candidates, func(r Redundancy) bool { return !r.IsCoded() })
	}
	a := c.best(now, candidates, now.Tolerance, worthwhile*float64(now.Usable))
	if a != nil {
		a.Benefit = fmt.Sprintf("get %.0f%% more space", 100*(float64(a.Usable)/float64(max(1, now.Usable))-1))
	}
	return a
}

// Safer returns one of the usual redundancies that survives the failure of a machine, if the default does not.
func (c *Cluster) Safer() *Advice {
	now, err := c.Present()
	if err != nil || !c.IsMeasured() || c.Outage != "" || now.Tolerance.Machines > 0 || len(c.newBuckets().Groups) < usualReplicas {
		return nil
	}
	serving, keeping := now.Tolerance, now.Tolerance
	serving.Machines, keeping.DataMachines = 1, 1
	for _, want := range []layout.Tolerance{serving, keeping} {
		if !isBelow(now.Tolerance, want) {
			continue
		}
		want.Disks, want.DataDisks = min(want.Disks, 1), min(want.DataDisks, 2) // Three replicas are safe enough.
		want.Nodes, want.DataNodes = min(want.Nodes, 1), min(want.DataNodes, 2)
		if a := c.best(now, Usual(), want, 0); a != nil {
			a.Benefit = benefitOf(now.Tolerance, a.Tolerance, 1)
			return a
		}
	}
	return nil
}

// best returns the candidate with the most usable space, considering only candidates that have the wanted tolerance and
// more than a given minimum of usable space. It prefers a candidate whose conversion fits on the disks.
func (c *Cluster) best(now Choice, candidates []Redundancy, want layout.Tolerance, least float64) (best *Advice) {
	trials, ideals := c.promising(now, candidates, want, least)
	for _, t := range trials[:min(len(trials), maxTrials)] {
		if ideals[t] < least {
			continue
		}
		choice, err := c.finish(t)
		if err != nil || isBelow(choice.Tolerance, want) || float64(choice.Usable) < least || choice.Lacks > 0 && best != nil {
			continue
		}
		if best = (&Advice{Choice: choice, Before: now.Usable}); choice.Lacks == 0 {
			least = noise * float64(choice.Usable)
		}
	}
	return best
}

// promising omits the candidates that cannot win, and sorts the others by their ideal space. Each shard lowers a
// candidate's rank slightly, because a wider code needs more seeks.
func (c *Cluster) promising(now Choice, candidates []Redundancy, want layout.Tolerance, least float64) (trials []*trial, ideals map[*trial]float64) {
	m, err := c.model()
	if err != nil {
		return nil, nil
	}
	total := 0.0
	for _, d := range m.Disks {
		if mayGain(d) {
			total += d.Size
		}
	}
	ideals = map[*trial]float64{}
	for _, r := range candidates {
		bound := layout.ContentShare * total * r.efficiency()
		if r.String() == now.String() || bound < least || !mayReach(m, r, want) ||
			len(trials) >= maxTrials && bound < ideals[trials[maxTrials-1]] {
			continue
		}
		if t, err := c.begin(r); err == nil {
			trials, ideals[t] = append(trials, t), t.ideal()
			rank := func(t *trial) float64 { return ideals[t] * (1 - shardCost*float64(len(t.target.Groups))) }
			slices.SortStableFunc(trials, func(a, b *trial) int { return cmp.Compare(rank(b), rank(a)) })
		}
	}
	return trials, ideals
}

// mayReach reports whether r would reach the wanted tolerance if its replicas or shards were spread as evenly as the
// disks allow.
func mayReach(m *layout.Model, r Redundancy, want layout.Tolerance) bool {
	n := cmp.Or(r.Code.Shards(), r.Replicas)
	survives := func(domainOf func(d int) int, serving, keeping int) bool {
		disks := map[int]int{}
		var ranks []int // A disk has rank i if it is the ith disk of its domain.
		for d, disk := range m.Disks {
			if mayGain(disk) {
				disks[domainOf(d)]++
				ranks = append(ranks, disks[domainOf(d)])
			}
		}
		slices.Sort(ranks)
		left := func(failures int) (slots int) { // In the worst case, each failed domain holds one slot of every rank.
			seen := map[int]int{}
			for _, rank := range ranks[:min(n, len(ranks))] {
				if seen[rank]++; seen[rank] > failures {
					slots++
				}
			}
			return slots
		}
		return len(ranks) >= n && left(serving) >= r.Code.Needed(n) && left(keeping) >= max(1, int(r.Code.Data))
	}
	return survives(func(d int) int { return d }, want.Disks, want.DataDisks) &&
		survives(func(d int) int { return m.Disks[d].Machine }, want.Machines, want.DataMachines) &&
		survives(func(d int) int { return m.Disks[d].Zone }, want.Zones, want.DataZones)
}

func isBelow(t, than layout.Tolerance) bool { return t.Below(than) || t.BelowInPlaces(than) }

// benefitOf describes the first tolerance that rises, or returns "". It checks disks, machines, zones and nodes in that
// order, and ignores the first skip of these kinds.
func benefitOf(before, after layout.Tolerance, skip int) string {
	for _, kind := range []struct {
		unit                              string
		served, serving, hadKept, keeping int
	}{
		{"disk", before.Disks, after.Disks, before.DataDisks, after.DataDisks},
		{"machine", before.Machines, after.Machines, before.DataMachines, after.DataMachines},
		{"zone", before.Zones, after.Zones, before.DataZones, after.DataZones},
		{"node", before.Nodes, after.Nodes, before.DataNodes, after.DataNodes},
	}[skip:] {
		subject := func(n int) string {
			if n == 1 {
				return "a " + kind.unit + " is"
			}
			return display.Plural(n, kind.unit) + " are"
		}
		if kind.serving > kind.served {
			return "keep serving while " + subject(kind.serving) + " down"
		} else if kind.keeping > kind.hadKept {
			return "keep the data if " + subject(kind.keeping) + " lost"
		}
	}
	return ""
}
