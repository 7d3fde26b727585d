package doctor

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

const seePlacement remedy.Lookup = "foci layout placement"

// isPlanned reports whether automatic placement chooses the disks of all the groups.
func isPlanned(l *layout.Snapshot, groups []foci.Group) bool {
	return l.IsAutomatic() && !slices.ContainsFunc(groups, func(g foci.Group) bool { return !l.IsPlannedGroup(g) })
}

// hardware describes the disks on which the planner can place data.
type hardware struct {
	*layout.Snapshot
	capacity *capacity.Cluster
	places   layout.Places
	disks    int
	machines map[layout.Domain]bool
	zones    map[layout.Domain]bool
}

// Planned finds the automatically placed buckets that have too few replicas, or that depend on one machine or zone.
// Such a dependence is reported even if the hardware allows nothing better, or if running moves will end it. The reason
// is that a rebuild can cause the dependence without an operator's consent.
func Planned(l *layout.Snapshot, nodes []peer.NodeStatus, isFinal bool) (found []Finding) {
	if !l.IsAutomatic() {
		return nil
	}
	h := hardware{Snapshot: l, places: topology.KnownPlaces(l, nodes), machines: map[layout.Domain]bool{}, zones: map[layout.Domain]bool{}}
	for i := range l.Backends {
		if b := &l.Backends[i]; b.IsMain() && !b.Leaving {
			h.disks++
			h.machines[h.places.MachineOf(b.Node)] = true
			h.zones[h.places.ZoneOf(b.Node)] = true
		}
	}
	h.capacity = topology.Capacity(l, nodes, nil)
	var choice *Finding
	if isFinal = isFinal && len(l.Moves) == 0; isFinal {
		choice = openChoice(h.capacity.Trade())
	}
	all := topology.UsedPlacements(l)
	hasSaferBucket := slices.ContainsFunc(all, func(p topology.UsedPlacement) bool { return len(p.Groups) >= safeGroups })
	for _, p := range all {
		if !isPlanned(l, p.Groups) {
			continue
		}
		var few *Finding
		switch {
		case p.Bucket == "" && len(p.Groups) < l.Automatic.Replicas:
			few = h.missingReplicas(len(p.Groups))
		case len(p.Groups) >= safeGroups:
		case len(h.machines) >= safeGroups, p.Bucket == "" && hasSaferBucket:
			few = h.fewReplicas(p)
		}
		for _, f := range []*Finding{few, h.crowding(p, isFinal)} {
			if f == nil || choice.absorbs(f, l, p.Placement) {
				continue
			}
			if p.IsAccepted {
				f.markBucketAccepted(p.Bucket)
			}
			found = append(found, *f)
		}
	}
	if choice != nil {
		found = append(found, *choice)
	}
	return found
}

// absorbs merges a finding about the default redundancy into f, a result of openChoice, and reports whether it did. The
// other finding's remedy does not apply while the choice is open. f may be nil.
func (f *Finding) absorbs(other *Finding, l *layout.Snapshot, p layout.Placement) bool {
	isDefault := p.Equal(l.TargetOf(""))
	if f == nil || !isDefault && (l.DefaultErasure == nil || !p.Equal(*l.DefaultErasure)) {
		return false
	}
	if !isDefault || l.DefaultErasure == nil {
		f.Why += "; " + other.Why
	}
	f.Risks = append(f.Risks, other.Risks...)
	return true
}

// openChoice returns the finding for a trade-off that the operator has to decide: a higher tolerance that would cost
// usable space. It returns nil if t is nil.
func openChoice(t *capacity.Trade) *Finding {
	if t == nil {
		return nil
	}
	f := New(ChoiceOpen, cluster,
		fmt.Sprintf("the cluster does not %s, because the usable space would fall from %v to %v", t.Benefit, display.Size(t.Before), display.Size(t.After)),
		do("to give up that space, run %v; with more disks, the tolerance rises by itself", run("foci redundancy --spread")))
	f.Risks = []Risk{riskOpenChoice.of(t.Benefit)}
	if !t.Fits {
		f.SetSteps(do("the data does not fit in that space, so add disks: see %v", see("foci status")))
	}
	return &f
}

// missingReplicas reports that the cluster has fewer default replicas than the operator has asked for.
func (h *hardware) missingReplicas(have int) *Finding {
	want := h.Automatic.Replicas
	f := bucketFinding(LowRedundancy, true, "", fmt.Sprintf("objects, users and settings have %d of %d replicas", have, want))
	if h.disks >= want {
		f.Severity = Note
		f.SetSteps(do("the cluster adds the replicas by itself: see %v", seePlacement))
		return &f
	}
	f.Why += ", because each replica needs its own disk"
	f.SetSteps(do("add %s, preferably on other machines, each with %v", display.Plural(want-h.disks, "disk"), addDisk("NODE", 0)))
	if h.DefaultErasure == nil {
		f.addSteps(do("to keep the present number, run %v", run("foci layout replicas %d", have)))
	}
	f.Risks = gradedRisks(riskFewReplicas.of(want), want-have)
	f.noteIf(h.disks == 1 || h.disks == 2 && want == safeGroups) // Such a small cluster is deliberate.
	return &f
}

// fewReplicas describes buckets that have one or two replicas, although the disks allow three.
func (h *hardware) fewReplicas(p topology.UsedPlacement) *Finding {
	f := new(bucketFinding(LowRedundancy, true, p.Bucket, "with "+topology.RedundancyText(p.Placement)+", the outage of one disk stops reads and writes",
		do("store three replicas with %v", run("foci layout replicas 3 --wait"))))
	f.Risks = diskRisks(p.Bucket, len(p.Groups))
	if len(p.Groups) == 1 {
		f.Why += ", and the loss of that disk loses objects"
	}
	if p.Bucket == "" {
		return f
	}
	f.SetSteps(do("store three replicas with %v", run("foci bucket set %s --replicas 3 --wait", p.Bucket)))
	for name, b := range h.Buckets { // Each bucket has its own risks, so accepting them does not hide a bucket that is created later.
		if !b.Removed && !b.LowRedundancyAccepted && h.TargetOf(name).Equal(p.Placement) {
			f.Risks = append(f.Risks, diskRisks(name, len(p.Groups))...)
		}
	}
	return f
}

// crowding returns a finding if some token range of a placement depends on one of several machines or zones, or nil.
func (h *hardware) crowding(p topology.UsedPlacement, isFinal bool) *Finding {
	t := p.ToleranceOn(h.Ring, layout.Health{Places: h.places})
	code, losesData := MachineCrowded, t.DataMachines == 0
	switch {
	case len(h.machines) < 2, len(p.Groups) == 1, len(p.Groups) < safeGroups && !losesData:
		return nil
	case t.Machines == 0 || losesData:
	case t.Zones == 0:
		code, losesData = ZoneCrowded, t.DataZones == 0
	default:
		return nil
	}
	place, redundancy := placeOf[code], topology.RedundancyText(p.Placement)
	addNode := do("no safe move between the present %[1]ss can correct this: start a node for another %[1]s, and add it with %[2]v", place, run("foci node add ADDRESS --wait"))
	f := bucketFinding(code, true, p.Bucket, "with "+redundancy+", the outage of one "+place+" stops reads and writes", addNode, correctNames(place))
	f.noteIf(code == ZoneCrowded && len(h.zones) < len(p.Groups)) // A cluster with few zones is probably deliberate.
	if losesData {
		f.Why += ", and the loss of that " + place + " loses objects"
	}
	f.Risks = failureRisks(Risk(redundancy), losesData)
	if !isFinal {
		f.awaitsMoves = true
		f.SetSteps(do("wait until the data has moved: see %v", seePlacement))
	} else if a := h.capacity.Safer(); a != nil && a.Lacks == 0 && code == MachineCrowded {
		convert := do("to %s, convert all data with %v, which leaves %v usable instead of %v",
			a.Benefit, run("foci redundancy %v", a.Redundancy), display.Size(a.Usable), display.Size(a.Before))
		f.SetSteps(convert, do("otherwise %v", addNode), correctNames(place))
	}
	return &f
}
