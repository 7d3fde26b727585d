package checkup

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Placement describes the automatic placement of new buckets.
type Placement struct {
	// Replicas is the number of replicas of the users and settings, and of buckets without their own redundancy.
	Replicas       int `json:"replicas"`
	WantedReplicas int `json:"wanted_replicas"`
	// Final reports that no data is left to move. It is false if the state of healing is unknown.
	Final     bool  `json:"final"`
	BytesLeft int64 `json:"bytes_left"`
	// Limit says what limits the usable space, and Unusable is the disk space that this limit leaves empty. AddNext
	// names the hardware that helps most. The texts may be empty while data moves or a disk is out of service.
	Limit    string `json:"limit,omitempty"`
	Unusable int64  `json:"unusable_bytes"`
	AddNext  string `json:"add_next,omitempty"`
	// Advice names the command that changes the default redundancy, if another default suits the disks better.
	Advice string `json:"advice,omitempty"`
}

// notableWaste is the part of the disk space that must stay empty before a limit is worth naming.
const notableWaste = 0.05

// newBuckets returns the placement of a bucket that is created without options.
func newBuckets(l *layout.Snapshot) layout.Placement {
	return *cmp.Or(l.DefaultErasure, &layout.Placement{Groups: l.GroupsOf("")})
}

// placement returns nil for a manual cluster.
func (o *Observation) placement(machines []Machine) *Placement {
	l := o.Snapshot
	if !l.IsAutomatic() {
		return nil
	}
	p := &Placement{Replicas: len(l.GroupsOf("")), WantedReplicas: l.Automatic.Replicas}
	if h := o.Records.healing; h != nil && h.Placement != nil {
		p.Final, p.BytesLeft = h.Placement.Final && h.Placement.Epoch >= l.Epoch && len(l.Moves) == 0, int64(h.Placement.BytesLeft)
	}
	if suited, benefit := topology.RedundancyAdvice(l.Layout); benefit != "" {
		p.Advice = fmt.Sprintf("run foci redundancy %v to %s", suited, benefit)
	}
	levels, isKnown := holdersOf(l, machines)
	if !isKnown || !p.Final {
		return p
	}
	p.explain(levels, float64(len(newBuckets(l).Groups)))
	const safeMachines = 3
	switch disks, machines := len(levels[diskLevel]), len(levels[machineLevel]); {
	case disks < p.WantedReplicas:
		p.AddNext = fmt.Sprintf("%s, for %d replicas", display.Plural(p.WantedReplicas-disks, "disk"), p.WantedReplicas)
	case machines < safeMachines && p.Replicas >= safeMachines:
		p.AddNext += "; " + display.Plural(safeMachines-machines, "more machine") + " to tolerate the outage of one"
	}
	return p
}

// holder is a zone, a machine or a disk. Its share is how many replicas or shards it holds of an average object.
type holder struct {
	name              string
	size, free, share float64
	hasLimit          bool // hasLimit is meaningful only for a disk.
}

// These are the levels of holders, from the widest to the narrowest.
const (
	zoneLevel = iota
	machineLevel
	diskLevel
)

var levelNames = [...]string{"zone", "machine", "disk"}

// holdersOf returns the holders of new buckets on each level. It reports false if the size of a disk with data is unknown.
func holdersOf(l *layout.Snapshot, machines []Machine) (levels [len(levelNames)][]holder, isKnown bool) {
	shares := map[foci.BackendID]float64{}
	for _, g := range newBuckets(l).Groups {
		for owner, share := range l.Ring.Shares(g) {
			shares[l.Backend(owner.Backend).DiskID()] += share
		}
	}
	for _, m := range machines {
		for _, d := range m.Disks {
			if d.Size == 0 && shares[d.ID] > 0 {
				return levels, false
			}
			if b := l.Backend(d.ID); d.Size == 0 || b == nil || !b.IsMain() && shares[d.ID] == 0 {
				continue
			}
			for level, name := range []string{m.Zone, m.Name, d.ID.Short() + " on " + d.Node} {
				at := slices.IndexFunc(levels[level], func(h holder) bool { return h.name == name })
				if at < 0 {
					at, levels[level] = len(levels[level]), append(levels[level], holder{name: name, hasLimit: l.Backend(d.ID).Limit > 0})
				}
				h := &levels[level][at]
				h.size, h.free, h.share = h.size+float64(d.Size), h.free+float64(d.Free), h.share+shares[d.ID]
			}
		}
	}
	return levels, true
}

// saturated returns the holders that have as many replicas or shards of every object as the tolerance allows. More
// space on such a holder adds no usable space. The holder with the most space for its share comes first.
func saturated(all []holder, slots float64) []holder {
	const slack = 0.02
	if slots == 1 || len(all) == 1 {
		return nil
	}
	full := slices.DeleteFunc(slices.Clone(all), func(h holder) bool {
		whole := math.Round(h.share)
		return h.name == "" || math.Abs(h.share-whole) > slack || whole < slots/float64(len(all)) || whole == slots
	})
	slices.SortStableFunc(full, func(a, b holder) int { return cmp.Compare(b.size/b.share, a.size/a.share) })
	return full
}

// explain sets Limit, Unusable and AddNext. It uses the shares on the ring, so it describes the actual placement and
// needs no planning. The argument slots is the number of replicas or shards.
func (p *Placement) explain(levels [len(levelNames)][]holder, slots float64) {
	var size, free float64
	first, fits := holder{free: math.Inf(1), share: 1}, math.Inf(1) // fits is the data that one slot can hold.
	for _, d := range levels[diskLevel] {
		size, free, fits = size+d.size, free+d.free, min(fits, d.size/d.share)
		if d.free/d.share < first.free/first.share {
			first = d
		}
	}
	p.Limit, p.AddNext = "the disks fill evenly", "a disk on any machine"
	if left := free - slots*first.free/first.share; left > 2*notableWaste*size {
		p.Unusable = int64(left)
		p.Limit = fmt.Sprintf("disk %s fills up first, and leaves %v of the other disks unusable", first.name, display.Size(left))
		p.AddNext = "a disk on any machine; if that disk has other files, give it a limit"
		if first.hasLimit {
			p.AddNext = "a disk on any machine; if that disk has space beyond its limit, raise the limit"
		}
	}
	for level, all := range slices.Backward(levels[:]) { // A wider level overwrites the result of a narrower level.
		full, kind := saturated(all, slots), levelNames[level]
		var waste float64
		var large []string
		for _, h := range full {
			if unused := h.size - fits*h.share; unused > notableWaste*h.size {
				waste, large = waste+unused, append(large, h.name)
			}
		}
		switch {
		case waste > notableWaste*size:
			p.Unusable = int64(waste)
			p.Limit = fmt.Sprintf("%v of %s %s is unusable, because the other %ss are too small for the other copies",
				display.Size(waste), kind, strings.Join(topology.FirstOf(large, 2), ", "), kind)
			p.AddNext = fmt.Sprintf("%v on other %ss, to use all of %s", display.Size(slots*full[0].size/full[0].share-size), kind, full[0].name)
		case len(full) == 0 || level == diskLevel || p.Unusable > 0:
		case len(full) == len(all):
			p.AddNext = fmt.Sprintf("another %s, or a disk for each %[1]s", kind)
		default:
			p.AddNext = fmt.Sprintf("a disk for one of the smaller %ss, or another %[1]s", kind)
		}
	}
}

// placementRows returns the rows that only an automatic cluster has.
func (s *Summary) placementRows() []Row {
	p := s.Placement
	if p == nil {
		return nil
	}
	state := "not final yet"
	switch {
	case p.Final:
		state = cmp.Or(p.Limit, "no data is moving")
	case p.BytesLeft > 0:
		state = fmt.Sprintf("about %v left to move", display.Size(p.BytesLeft))
	case s.Healing == nil || s.Healing.Placement == nil:
		state = "the progress is unknown"
	}
	rows := []Row{{"machines", s.machinesText()}, {"placement", "automatic; " + state}}
	if p.Advice != "" {
		rows = append(rows, Row{"redundancy", p.Advice})
	}
	if p.AddNext != "" {
		rows = append(rows, Row{"add next", p.AddNext})
	}
	return rows
}

// healingByDisk makes the backends and the waits of an automatic cluster refer to disks, and keeps one entry of each
// kind for a disk.
func healingByDisk(h *client.HealingStatus, l *layout.Snapshot) {
	type entry struct {
		disk foci.BackendID
		kind string
	}
	seen := map[entry]bool{}
	isFirst := func(id *foci.BackendID, kind string) bool {
		b := l.Backend(*id)
		if b == nil || !l.IsPlanned(b) {
			return true
		}
		*id = b.Disk
		known := seen[entry{b.Disk, kind}]
		seen[entry{b.Disk, kind}] = true
		return !known
	}
	backends, waits := h.Backends[:0], h.Waits[:0]
	for _, b := range h.Backends {
		if isFirst(&b.ID, b.State) {
			backends = append(backends, b)
		}
	}
	for _, w := range h.Waits {
		if isFirst(&w.Backend, w.Reason) {
			waits = append(waits, w)
		}
	}
	h.Backends, h.Waits = backends, waits
}
