package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// safeGroups is the smallest number of groups whose quorum survives a failure.
const safeGroups = 3

// Groups finds three problems. The first is an unused group. The second is a node that holds too many groups of an
// erasure code. The third is a replicated bucket that depends on one node, although the cluster has enough nodes to
// avoid that. The remedies do not rely on nodes that are reported as down. The result includes the findings of
// [Places]. [Planned] examines the automatically placed buckets instead.
func Groups(l *layout.Snapshot, nodes []peer.NodeStatus) (found []Finding) {
	p := newPlacement(l, nodes)
	for _, g := range p.unused {
		found = append(found, p.unusedGroup(g))
	}
	fragile := p.fragileBuckets()
	if !slices.ContainsFunc(fragile, func(f Finding) bool { return f.Subject == named(OfBucket, "") }) {
		fragile = append(fragile, p.fragileUsers()...)
	}
	return slices.Concat(found, fragile, p.crowdedNodes(), Places(l, topology.PlacesOf(nodes)), p.unfinishedSpread(), p.unfitWeights(nodes))
}

// Unused returns the finding for group g, and reports whether the group is unused.
func Unused(l *layout.Snapshot, nodes []peer.NodeStatus, g foci.Group) (Finding, bool) {
	if p := newPlacement(l, nodes); slices.Contains(p.unused, g) {
		return p.unusedGroup(g), true
	}
	return Finding{}, false
}

// placement describes how the groups are spread over the nodes.
type placement struct {
	*layout.Snapshot
	nodesOf map[foci.Group][]foci.NodeID
	working map[foci.NodeID]bool // working holds the storage nodes that are up and not leaving.
	unused  []foci.Group
	hasData map[foci.Group]bool
}

func newPlacement(l *layout.Snapshot, nodes []peer.NodeStatus) *placement {
	p := &placement{Snapshot: l, nodesOf: map[foci.Group][]foci.NodeID{}, working: map[foci.NodeID]bool{}, unused: topology.SpareGroups(l.Layout)}
	p.unused, p.hasData = slices.DeleteFunc(p.unused, l.IsPlannedGroup), groupsWithData(nodes)
	for _, b := range l.Backends {
		if _, isReservation := b.Reservation(); !isReservation && b.Group != layout.SpareGroup && !slices.Contains(p.nodesOf[b.Group], b.Node) {
			p.nodesOf[b.Group] = append(p.nodesOf[b.Group], b.Node)
		}
		if !l.Node(b.Node).Leaving {
			p.working[b.Node] = true
		}
	}
	for i := range nodes {
		if nodes[i].Node == nil {
			delete(p.working, nodes[i].ID)
		}
	}
	return p
}

func (p *placement) isDown(g foci.Group) bool {
	return slices.ContainsFunc(p.nodesOf[g], func(n foci.NodeID) bool { return !p.working[n] })
}

// extend adds candidates to the chosen groups until there are n groups. Each added group is up and shares no node with
// the other chosen groups. Earlier candidates are preferred. The result is sorted, or nil if no such choice exists.
func (p *placement) extend(chosen, candidates []foci.Group, n int) []foci.Group {
	if len(chosen) == n {
		return slices.Sorted(slices.Values(chosen))
	}
	for i, g := range candidates {
		if !p.fits(g, chosen) {
			continue
		}
		if all := p.extend(append(slices.Clip(chosen), g), candidates[i+1:], n); all != nil {
			return all
		}
	}
	return nil
}

// fits reports whether group g is up and shares no node with the other groups.
func (p *placement) fits(g foci.Group, others []foci.Group) bool {
	return !p.isDown(g) && !slices.ContainsFunc(others, func(other foci.Group) bool {
		return slices.ContainsFunc(p.nodesOf[g], func(n foci.NodeID) bool { return slices.Contains(p.nodesOf[other], n) })
	})
}

func (p *placement) unusedGroup(g foci.Group) Finding {
	if p.hasData[g] {
		return unlistedData(g)
	}
	var removals []remedy.Step
	for _, b := range p.Backends {
		if b.Group == g {
			removals = append(removals, do("%v", removeDisk(b.ID)))
		}
	}
	use := do("start the group's nodes")
	if !p.isDown(g) {
		use = p.adviseUse(g)
	}
	f := New(GroupUnused, ownerOf(g), "no bucket uses the group, so it stores no replicas", use, do("if the group is not needed, run %v", inOrder(removals)))
	f.Risks = []Risk{riskUnusedGroup.of(g)}
	return f
}

// inOrder joins steps that all have to be taken.
func inOrder(steps []remedy.Step) (all remedy.Step) {
	for i, step := range steps {
		if i > 0 {
			step = do("%v, then %v", all, step)
		}
		all = step
	}
	return all
}

// bucketFinding returns a warning about a bucket. The empty name means the default redundancy.
func bucketFinding(code Code, isAutomatic bool, bucket, why string, steps ...remedy.Step) Finding {
	f := New(code, named(OfBucket, bucket), why, steps...)
	f.Thing = topology.Subject(isAutomatic, bucket)
	return f
}

func setGroups(bucket, groups string) remedy.Command {
	return remedy.Command(layout.GroupsCommand(bucket, groups))
}

// adviseUse says how to put an unused group to use. It prefers an odd number of groups on separate nodes.
func (p *placement) adviseUse(g foci.Group) remedy.Step {
	defaults, own := p.GroupsOf(""), []foci.Group{g}
	if r := p.RegroupOf(""); r != nil {
		defaults = r.Target
	}
	replicate := func(groups []foci.Group) remedy.Step {
		return do("replicate to the group with %v", setGroups("", layout.GroupList(slices.Sorted(slices.Values(groups)))))
	}
	up := slices.DeleteFunc(slices.Clone(defaults), p.isDown)
	if odd := (len(up) + 1) | 1; !p.IsAutomatic() && len(up) > 0 && odd <= foci.MaxGroups && p.fits(g, up) {
		if groups := p.extend(slices.Concat(up, own), p.unused, odd); groups != nil {
			return replicate(groups)
		}
		return do("%v; preferably add one more group first, because %d groups tolerate no more outages than %d", replicate(slices.Concat(up, own)), len(up)+1, len(up))
	}
	if groups := p.extend(own, slices.Concat(p.unused, up), safeGroups); groups != nil {
		own = groups
	} else if len(up) == 1 && !p.IsAutomatic() { // A second disk of the same node still protects against a disk failure.
		return replicate(slices.Concat(up, own))
	}
	return do("move a bucket to the group with %v", setGroups("NAME", layout.GroupList(own)))
}

// fragileBuckets returns a finding for each set of groups that loses its quorum if one node fails. It skips the buckets
// whose placement is changing, and those with erasure coding.
func (p *placement) fragileBuckets() (found []Finding) {
	if len(p.working) < safeGroups {
		return nil
	}
	buckets := map[string][]string{"": {""}}
	for _, name := range p.ReportedBuckets() {
		if b, set := p.Buckets[name], p.SetOf(name); set != 0 && !b.Removed && b.Creating == nil && p.SchemeOf(name) == nil {
			key := fmt.Sprint(set, b.LowRedundancyAccepted)
			buckets[key] = append(buckets[key], name)
		}
	}
	for _, names := range slices.SortedFunc(maps.Values(buckets), slices.Compare) {
		groups := p.GroupsOf(names[0])
		moving := slices.ContainsFunc(p.Moves, func(m layout.Move) bool { return slices.Contains(groups, m.Group) })
		if moving || isPlanned(p.Snapshot, groups) || p.RegroupOf(names[0]) != nil {
			continue
		}
		if t := p.Tolerance(groups, layout.Health{}); t.Nodes == 0 {
			found = append(found, p.fragile(names, t))
		}
	}
	return found
}

// fragile returns the finding for buckets that have the same groups. The remedy moves the first bucket.
func (p *placement) fragile(names []string, t layout.Tolerance) Finding {
	groups, all := p.GroupsOf(names[0]), slices.Sorted(maps.Keys(p.nodesOf))
	f := bucketFinding(LowRedundancy, false, names[0], "with groups "+layout.GroupList(groups)+", the outage of one node stops reads and writes")
	if t.DataNodes == 0 {
		f.Why += ", and the loss of that node loses objects"
	}
	if len(names) > 1 {
		f.Thing += fmt.Sprintf(" and %d more on the same groups", len(names)-1)
	}
	if better := p.extend(nil, slices.Concat(groups, p.GroupsOf(""), all), safeGroups); better != nil {
		f.SetSteps(do("spread the replicas over three nodes with %v", setGroups(names[0], layout.GroupList(better))))
	} else {
		f.SetSteps(do("create groups with %v until you have three groups that share no node; then run %v",
			run("foci disk add NODE --group %d --dir DIR", all[len(all)-1]+1), setGroups(names[0], "GROUPS")))
	}
	if names[0] != "" && names[0] != layout.DefaultBucket {
		f.addSteps(do("if the low redundancy is deliberate, run %v", run("foci bucket set %s --accept-low-redundancy", names[0])))
	}
	for _, name := range names {
		f.Risks = append(f.Risks, failureRisks(riskOfBucket.of(name), t.DataNodes == 0)...)
		f.Risks = append(f.Risks, diskRisks(name, len(groups))...)
	}
	if p.Buckets[names[0]].LowRedundancyAccepted {
		f.markBucketAccepted(names[0])
	}
	return f
}

// stuckChange reports the changes that compliance retention forbids, and the first backend that blocks the running change of groups.
func (e *examination) stuckChange(nodes []peer.NodeStatus, l *topology.LayoutStatus) {
	for _, c := range l.Changes() {
		if c.Forbidden != "" {
			e.found = append(e.found, bucketFinding(ChangeForbidden, l.Automatic, c.Bucket, "the change of the redundancy waits: "+c.Forbidden,
				do("go back with %v", remedy.Command(c.Reversal)), do("or wait, because the change continues when the retention has ended")))
		}
	}
	c := l.GroupChange
	if c == nil || c.Forbidden != "" {
		return
	}
	if i := slices.IndexFunc(c.Backends, func(w report.GroupWork) bool { return w.Stuck }); i >= 0 {
		w, target := &c.Backends[i], layout.GroupList(c.Target)
		bringBack := do("bring back the failed nodes or disks")
		if l.Automatic {
			why := fmt.Sprintf("the change of the redundancy waits for disk %v", diskWithID(nodes, w.Node, topology.DiskIDs(l)[w.Backend]))
			f := bucketFinding(ChangeStuck, true, c.Bucket, why, bringBack, do("if they are permanently lost, see %v for their rebuild", seeHealing))
			f.Detail = w.Why
			e.found = append(e.found, f)
			return
		}
		e.found = append(e.found, bucketFinding(ChangeStuck, false, c.Bucket,
			fmt.Sprintf("the change to groups %s waits for backend %s of node %s in group %d: %s", target, w.Backend.Short(), w.Node, w.Group, w.Why),
			bringBack,
			do("if a group that already serves is lost, continue without it by repeating %v", setGroups(c.Bucket, target)),
			do("otherwise end the change with %v", run("foci layout groups --cancel"))))
	}
}
