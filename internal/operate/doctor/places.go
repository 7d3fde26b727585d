package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

const spreadAndWait remedy.Command = "foci layout spread --wait"

var singleMachineRemedy = do("keep a backup or a mirror on another machine")

// Places finds the machines and zones whose loss would stop a bucket, even though the bucket survives the loss of any
// single node. The finding is only a note if the risk is probably deliberate: a cluster on one machine, or with too few
// zones.
func Places(l *layout.Snapshot, places layout.Places) (found []Finding) {
	machines := map[string]bool{}
	for _, b := range l.Backends {
		if name := places[b.Node].Machine; name != "" {
			machines[name] = true
		}
	}
	if len(machines) < 2 {
		if !l.HasOneNode() && len(places) == len(l.Nodes) {
			found = append(found, note(MachineCrowded, cluster,
				"all storage nodes run on one machine, so the data does not survive the loss of that machine", singleMachineRemedy))
		}
		return found
	}
	var moves []topology.NodeMove
	if !l.IsAutomatic() {
		moves = topology.PlanSpread(l, places)
	}
	for _, p := range topology.UsedPlacements(l) {
		if isPlanned(l, p.Groups) {
			continue
		}
		t := p.ToleranceOn(l.Ring, layout.Health{Places: places})
		canImprove := slices.ContainsFunc(moves, func(m topology.NodeMove) bool { return slices.Contains(p.Groups, m.From) })
		switch {
		case t.Machines == 0 && t.Nodes > 0, t.DataMachines == 0 && t.DataNodes > 0:
			found = append(found, crowdedPlace(l, MachineCrowded, p, places.MachineOf, t.DataMachines == 0, canImprove))
		case t.Zones == 0 && t.Machines > 0:
			f := crowdedPlace(l, ZoneCrowded, p, places.ZoneOf, t.DataZones == 0, canImprove)
			f.noteIf(!canImprove)
			found = append(found, f)
		}
	}
	return append(found, crowdedKeepers(l, places)...)
}

// crowdedPlace returns the finding that names the machines or zones with the most groups of a placement.
func crowdedPlace(l *layout.Snapshot, code Code, p topology.UsedPlacement, domainOf func(foci.NodeID) layout.Domain, losesData, canImprove bool) Finding {
	held, most := map[layout.Domain][]foci.Group{}, 0
	for _, b := range l.Backends {
		if d := domainOf(b.Node); slices.Contains(p.Groups, b.Group) && !slices.Contains(held[d], b.Group) {
			held[d] = append(held[d], b.Group)
			most = max(most, len(held[d]))
		}
	}
	var worst []string
	for d, groups := range held {
		if slices.Sort(groups); len(groups) == most && d.Name != "" {
			worst = append(worst, fmt.Sprintf("%s %s holds groups %s", d.Kind, d.Name, layout.GroupList(groups)))
		}
	}
	slices.Sort(worst)
	place := placeOf[code]
	f := bucketFinding(code, false, p.Bucket, "the outage of one "+place+" stops reads and writes",
		do("preview the correction with %v, and apply it with %v", run("foci layout spread --dry-run"), spreadAndWait))
	if losesData {
		f.Why += ", and the loss of that " + place + " loses objects"
	}
	if len(worst) > 0 {
		f.Why += ": " + strings.Join(worst[:min(len(worst), maxNamedPlaces)], ", ")
	}
	switch {
	case len(l.Reservations()) > 0:
		f.SetSteps(do("the correction has begun: wait for it with %v", spreadAndWait))
	case l.IsAutomatic():
		f.SetSteps(do("move a node to another %s, or give the bucket a number of replicas instead of its own groups: see %v", place, see("foci help bucket set")))
	case !canImprove:
		f.SetSteps(do("move a node to another %s or add a node there, and then run %v", place, run("foci layout spread")), correctNames(place))
	}
	f.Risks = failureRisks(placementRisk(p.Placement), losesData)
	if p.IsAccepted {
		f.markBucketAccepted(p.Bucket)
	}
	return f
}

var placeOf = map[Code]string{MachineCrowded: "machine", ZoneCrowded: "zone"}

func correctNames(place string) remedy.Step {
	return do("if the names are wrong, correct the setting %s", place)
}

// maxNamedPlaces limits the length of a finding.
const maxNamedPlaces = 3

// crowdedKeepers reports a machine with a majority of the keepers, if choosing other nodes as keepers would avoid that.
func crowdedKeepers(l *layout.Snapshot, places layout.Places) (found []Finding) {
	keepers, on := l.KeeperIDs(), map[string]int{}
	for _, k := range keepers {
		on[places[k].Machine]++
	}
	better := l.SpreadKeepers(places)
	now, _ := places.Crowding(keepers)
	if then, _ := places.Crowding(better); better == nil || then > 0 && then == now {
		return nil
	}
	for _, machine := range slices.Sorted(maps.Keys(on)) {
		if on[machine] > 1 && 2*on[machine] >= len(keepers) {
			why := fmt.Sprintf("the machine runs %d of the %d nodes that vote on layout changes, so the layout cannot change during its outage", on[machine], len(keepers))
			found = append(found, New(KeepersCrowded, named("machine", machine), why, do("start all nodes; within a minute, the cluster then chooses a voting node on another machine")))
		}
	}
	return found
}

// unfinishedSpread reports the reservations that remain although no data is moving.
func (p *placement) unfinishedSpread() (found []Finding) {
	if len(p.Moves) > 0 {
		return nil
	}
	for _, r := range p.Reservations() {
		found = append(found, New(SpreadUnfinished, nodeNamed(p.NodeName(r.Node)), fmt.Sprintf("a disk of the node has not joined group %d yet", r.Target),
			do("run %v, and see the node's log if the command keeps waiting", spreadAndWait), do("to give up, run %v", removeDisk(r.ID))))
	}
	return found
}
