package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Repair is unfinished work that copies or restores data.
type Repair struct {
	// Kind is "move", "groups", "conversion", "copies", "shards", "damage" or "hints".
	Kind string `json:"kind"`
	What string `json:"what"`
	// Fraction is the finished part, and Remaining is an estimate. Each is zero if it is unknown.
	Fraction  float64       `json:"fraction,omitempty"`
	Remaining time.Duration `json:"remaining_ns,omitempty"`
	// Stuck reports that the work cannot finish with the backends that respond.
	Stuck bool `json:"stuck,omitempty"`
	// Paused reports that a conversion waits for free space.
	Paused bool `json:"paused,omitempty"`
	// Forbidden reports that a change waits for the end of a compliance retention.
	Forbidden bool `json:"forbidden,omitempty"`
}

// repairs returns at most one entry of each kind.
func (o *Observation) repairs() []Repair {
	all := []Repair{}
	if len(o.Snapshot.Moves) > 0 {
		all = append(all, o.moves())
	}
	if r := o.Snapshot.Regroup; r != nil {
		change := Repair{Kind: "groups", What: "changing to groups " + layout.GroupList(r.Target)}
		if o.Snapshot.IsAutomatic() {
			change.What = "changing to " + topology.RedundancyText(o.Snapshot.TargetOf(r.Bucket))
		}
		if fraction, working := stageOf(o.Nodes); working {
			change.What, change.Fraction, change.Remaining = change.What+", this stage", fraction, timeFor(1-fraction, o.Figures.Rates.Stage)
		}
		if o.Layout != nil && o.Layout.GroupChange != nil {
			change.Forbidden = o.Layout.GroupChange.Forbidden != ""
			change.Stuck = slices.ContainsFunc(o.Layout.GroupChange.Backends, func(w report.GroupWork) bool { return w.Stuck })
		}
		all = append(all, change)
	}
	if o.Layout != nil {
		all = append(all, conversions(o.Layout.Conversions)...)
	}
	if n := topology.MissingShards(o.Nodes); n > 0 {
		all = append(all, Repair{Kind: "shards", What: "rebuilding " + display.Plural(int(n), "shard"), Remaining: timeFor(float64(n), o.Figures.Rates.Shards)})
	}
	damaged, hints := 0, 0
	for _, b := range topology.BackendReports(o.Nodes) {
		damaged, hints = damaged+int(b.Damaged), hints+b.Hints
	}
	if damaged > 0 {
		all = append(all, Repair{Kind: "damage", What: display.Plural(damaged, "damaged record")})
	}
	if hints > 0 {
		all = append(all, Repair{Kind: "hints", What: display.Plural(hints, "missed write") + " to deliver"})
	}
	return all
}

// conversions describes the buckets whose copies become shards, or whose shards become copies or other shards.
//
// While a disk is out of service, a coded bucket keeps new data as full copies. That backlog looks like a conversion
// that is stuck, but nobody has started it, and it disappears once the disk's failure is resolved.
func conversions(changes []bucketlayout.GroupChange) (all []Repair) {
	var running []bucketlayout.GroupChange
	var kept int64
	for _, c := range changes {
		if c.Stage != "shrink" || !slices.ContainsFunc(c.Backends, func(w report.GroupWork) bool { return w.Why != "" }) {
			running = append(running, c)
			continue
		}
		kept += backlog(&c)
	}
	if len(running) > 0 {
		all = append(all, conversion(running))
	}
	if kept > 0 {
		all = append(all, Repair{Kind: "copies", What: fmt.Sprintf("keeping %v as full copies until all disks work", display.Size(kept))})
	}
	return all
}

// backlog returns the size of the data that waits for a conversion, in the group that has the most.
func backlog(c *bucketlayout.GroupChange) (most int64) {
	byGroup := map[foci.Group]int64{}
	for _, w := range c.Backends {
		byGroup[w.Group] += w.WaitingBytes
		most = max(most, byGroup[w.Group])
	}
	return most
}

// conversion returns one figure for all conversions: the converted part of their bytes.
func conversion(changes []bucketlayout.GroupChange) Repair {
	first := &changes[0]
	r := Repair{Kind: "conversion", What: "converting " + layout.RegroupSubject(first.Bucket) + " to " + layout.DescribeRedundancy(first.Erasure, len(first.Target))}
	if len(changes) > 1 {
		r.What = "converting " + display.Plural(len(changes), "bucket")
	}
	var converted, total, unmeasured int64
	for i := range changes {
		c := &changes[i]
		converted, total = converted+c.ConvertedBytes, total+c.TotalBytes
		if c.TotalBytes == 0 { // An expansion reports only its remaining work, and no total.
			unmeasured += backlog(c)
		}
		r.Stuck = r.Stuck || slices.ContainsFunc(c.Backends, func(w report.GroupWork) bool { return w.Stuck })
		r.Forbidden = r.Forbidden || c.Forbidden != ""
		r.Paused = r.Paused || slices.ContainsFunc(c.Backends, func(w report.GroupWork) bool { return w.MissingSpace > 0 })
	}
	if unmeasured > 0 {
		r.What += fmt.Sprintf(" (%v left)", display.Size(unmeasured))
	} else if total > 0 {
		r.Fraction = min(0.99, float64(converted)/float64(total))
	}
	return r
}

// maxEstimate is the longest remaining time that is worth stating.
const maxEstimate = 365 * 24 * time.Hour

// timeFor returns how long some work takes at a rate per second, or zero if that is unknown.
func timeFor(work, rate float64) time.Duration {
	if rate <= 0 || work/rate > maxEstimate.Seconds() {
		return 0
	}
	return max(time.Second, time.Duration(work/rate)*time.Second)
}

// moves describes all moves together. The moves run in parallel, so the slowest move decides the remaining time.
func (o *Observation) moves() Repair {
	l := o.Snapshot
	verb := "moving data to "
	if slices.ContainsFunc(l.Moves, func(m layout.Move) bool { return !m.Birth.IsZero() }) {
		verb = "refilling "
	}
	disks, shares := map[foci.BackendID]bool{}, map[foci.BackendID]float64{}
	for i := range l.Moves {
		disks[l.Backend(l.Moves[i].To).DiskID()] = true
	}
	for g := range l.Ring.Groups() {
		for owner, share := range l.Ring.Shares(g) {
			shares[owner.Backend] = share
		}
	}
	r := Repair{Kind: "move", What: verb + display.Plural(len(disks), "disk")}
	reports, targets := o.moveReports(), topology.ReportsByID(o.Nodes)
	density, timed := o.densities(), true
	var done, total float64
	for i := range l.Moves {
		m := &l.Moves[i]
		report, target := reports[m.To], targets[m.To]
		expected := density[m.Group] * m.Fraction()
		total += expected
		if report == nil || target == nil {
			r.Stuck, timed = r.Stuck || targets[l.Backend(m.To).DiskID()] == nil, false
			continue
		}
		// A move's counter is reset when its node restarts, so the number of objects on the target can show more
		// progress.
		owned := shares[m.To]
		if m.Switched != 0 {
			owned -= m.Fraction()
		}
		moved := min(expected, max(float64(report.Objects), float64(target.Objects)-density[m.Group]*max(0, owned)))
		done += moved
		var left time.Duration
		if elapsed := o.Time.Sub(report.Began); !report.Began.IsZero() && elapsed > time.Second && expected > 0 {
			left = timeFor(expected-moved, float64(report.Objects)/elapsed.Seconds())
		}
		r.Stuck, r.Remaining, timed = r.Stuck || report.Stuck, max(r.Remaining, left), timed && left > 0
	}
	if total > 0 {
		r.Fraction = min(0.99, done/total)
	}
	if !timed || r.Stuck {
		r.Remaining = 0
	}
	return r
}

// moveReports returns the reports of the moves, by their targets.
func (o *Observation) moveReports() map[foci.BackendID]*report.MoveReport {
	all := map[foci.BackendID]*report.MoveReport{}
	for i := range o.Nodes {
		if n := o.Nodes[i].Node; n != nil {
			for j := range n.Moves {
				all[n.Moves[j].Backend] = &n.Moves[j]
			}
		}
	}
	return all
}

// inTransfer returns the backends whose objects do not match their token ranges, because of a running move.
func (o *Observation) inTransfer() map[foci.BackendID]bool {
	all := map[foci.BackendID]bool{}
	for _, m := range o.Snapshot.Moves {
		all[m.To] = true
		for _, r := range m.TokenRanges {
			if m.Switched != 0 { // The former owner keeps its objects until the move has finished.
				all[r.Owner] = true
			}
		}
	}
	return all
}

// densities estimates the objects of each group from the backends that take part in no move. A group without such a
// backend is assumed to be as large as the largest group.
func (o *Observation) densities() map[foci.Group]float64 {
	l, objects := o.Snapshot, map[foci.BackendID]uint64{}
	for _, b := range topology.BackendReports(o.Nodes) {
		if b.NotReady == "" {
			objects[b.ID] = b.Objects
		}
	}
	for id := range o.inTransfer() {
		delete(objects, id)
	}
	all, largest := map[foci.Group]float64{}, 0.0
	for g := range l.Ring.Groups() {
		var sum, covered float64
		for owner, share := range l.Ring.Shares(g) {
			if n, known := objects[owner.Backend]; known {
				sum, covered = sum+float64(n), covered+share
			}
		}
		if covered > 0 {
			all[g] = sum / covered
			largest = max(largest, all[g])
		}
	}
	for i := range l.Moves {
		all[l.Moves[i].Group] = cmp.Or(all[l.Moves[i].Group], largest)
	}
	return all
}
