package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// The kinds of findings about machines and zones.
const (
	CrowdedMachine   Kind = "crowded machine"   // the loss of one machine stops a bucket
	CrowdedZone      Kind = "crowded zone"      // the loss of one zone stops a bucket
	CrowdedKeepers   Kind = "crowded keepers"   // one machine runs a majority of the keepers
	UnfinishedSpread Kind = "unfinished spread" // a disk has left its group and has not joined the next group
)

const spreadRemedy = "preview the correction with foci layout spread --dry-run, and apply it with foci layout spread --wait"

const singleMachineRemedy = "keep a backup or a mirror on another machine"

// Places finds the machines and zones whose loss stops a bucket that survives the loss of any node. The finding is only a
// note if the risk is probably deliberate: a cluster on one machine, or with too few zones.
func Places(l *layout.Snapshot, places layout.Places) (found []Finding) {
	machines := map[string]bool{}
	for _, b := range l.Backends {
		if name := places[b.Node].Machine; name != "" {
			machines[name] = true
		}
	}
	if len(machines) < 2 {
		if !l.HasOneNode() && len(places) == len(l.Nodes) {
			found = append(found, Finding{
				Kind: CrowdedMachine, Thing: "cluster", Note: true,
				Why:    "all storage nodes run on one machine, so the data does not survive the loss of that machine",
				Remedy: singleMachineRemedy,
			})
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
			found = append(found, crowdedPlace(l, CrowdedMachine, p, places.MachineOf, t.DataMachines == 0, canImprove))
		case t.Zones == 0 && t.Machines > 0:
			f := crowdedPlace(l, CrowdedZone, p, places.ZoneOf, t.DataZones == 0, canImprove)
			f.Note = f.Note || !canImprove
			found = append(found, f)
		}
	}
	return append(found, crowdedKeepers(l, places)...)
}

// crowdedPlace returns the finding that names the machines or zones with the most groups of a placement.
func crowdedPlace(l *layout.Snapshot, kind Kind, p topology.UsedPlacement, domainOf func(foci.NodeID) layout.Domain, losesData, canImprove bool) Finding {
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
	place := strings.TrimPrefix(string(kind), "crowded ")
	f := Finding{Kind: kind, Thing: layout.RegroupSubject(p.Bucket), Why: "the outage of one " + place + " stops reads and writes", Remedy: spreadRemedy}
	if losesData {
		f.Why += ", and the loss of that " + place + " loses objects"
	}
	if len(worst) > 0 {
		f.Why += ": " + strings.Join(worst[:min(len(worst), maxNamedPlaces)], ", ")
	}
	switch {
	case len(l.Reservations()) > 0:
		f.Remedy = "the correction has begun: wait for it with foci layout spread --wait"
	case l.IsAutomatic():
		f.Remedy = "move a node to another " + place + ", or give the bucket a number of replicas instead of its own groups: see foci help bucket set"
	case !canImprove:
		f.Remedy = "move a node to another " + place + " or add a node there, and then run foci layout spread; if the names are wrong, correct the setting " + place
	}
	f.Risks = failureRisks(placementName(p.Placement), losesData)
	if p.IsAccepted {
		f.markBucketAccepted(p.Bucket)
	}
	return f
}

// placementName names a placement in a risk. The risk thus also covers the buckets that get this placement later.
func placementName(p layout.Placement) string {
	return fmt.Sprintf("code %d+%d on groups %s", p.Code.Data, p.Code.Parity, layout.GroupList(p.Groups))
}

// maxNamedPlaces limits the length of a finding.
const maxNamedPlaces = 3

// crowdedKeepers reports a machine with a majority of the keepers, if other keepers would avoid that.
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
			found = append(found, Finding{
				Kind: CrowdedKeepers, Thing: "machine " + machine,
				Why:    fmt.Sprintf("the machine runs %d of %d keepers, so the layout cannot change during its outage", on[machine], len(keepers)),
				Remedy: "start all keepers; the cluster then replaces a keeper within a minute",
			})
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
		found = append(found, Finding{
			Kind: UnfinishedSpread, Thing: p.NodeName(r.Node),
			Why:    fmt.Sprintf("a disk of the node has not joined group %d yet", r.Target),
			Remedy: "run foci layout spread --wait, and see the node's log if the command keeps waiting; to give up, run foci backend remove " + r.ID.Short(),
		})
	}
	return found
}
