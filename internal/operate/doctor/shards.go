package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

const checkBucket remedy.Lookup = "foci bucket check BUCKET"

func (e *examination) shards(n *peer.NodeStatus) {
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		switch why := topology.ShardProblem(b); {
		case b.LostRecords > 0:
			e.add(ShardsLost, diskOf(n, b), why,
				do("bring back the failed nodes or disks, and do not refill them; list the affected objects with %v", checkBucket),
				lose("if the disks are permanently lost, overwrite or delete these objects, and run %v", run("foci gc")))
		case b.MissingShards > 0:
			e.add(ShardsMissing, diskOf(n, b), why, do("do not stop or replace another node or disk until %v succeeds", runRepair))
		}
	}
}

// crowdedNodes returns a finding for each node whose outage alone stops a bucket with erasure coding. Buckets with the same
// code and groups share a finding. Buckets that are returning to replication are skipped.
func (p *placement) crowdedNodes() (found []Finding) {
	alike := map[string][]string{}
	for _, name := range p.ReportedBuckets() {
		if s := p.SchemeOf(name); s != nil && !p.Buckets[name].Removed && (s.IsCoding() || s.State == erasure.Growing) {
			key := fmt.Sprint(s.Code, s.Groups, p.Buckets[name].LowRedundancyAccepted)
			alike[key] = append(alike[key], name)
		}
	}
	for _, names := range slices.SortedFunc(maps.Values(alike), slices.Compare) {
		s := p.SchemeOf(names[0])
		if isPlanned(p.Snapshot, s.Groups) && !p.hasOneStorageNode() {
			continue
		}
		for i := range p.Nodes {
			held := slices.DeleteFunc(slices.Clone(s.Groups), func(g foci.Group) bool { return !slices.Contains(p.nodesOf[g], p.Nodes[i].ID) })
			if tolerated := len(s.Groups) - s.Code.Needed(len(s.Groups)); len(held) > tolerated {
				found = append(found, p.crowded(p.Nodes[i].Name, names, s, held, tolerated))
			}
		}
	}
	return found
}

func (p *placement) crowded(node string, buckets []string, s *erasure.Scheme, held []foci.Group, tolerated int) Finding {
	subject := layout.RegroupSubject(buckets[0])
	if len(buckets) > 1 {
		subject += fmt.Sprintf(" and %d more", len(buckets)-1)
	}
	why := fmt.Sprintf("the node holds groups %s of %s, but code %v tolerates the outage of only %d: the node's outage stops reads and writes",
		layout.GroupList(held), subject, s.Code, tolerated)
	losesData := len(held) > int(s.Code.Parity)
	if losesData {
		why += ", and objects are lost if the node is lost"
	}
	f := New(NodeCrowded, nodeNamed(node), why,
		do("move %d of these groups to other nodes: run %v, then %v for the group's backends on %s", len(held)-tolerated, addToSomeGroup, run("foci disk remove ID"), node))
	f.Risks = failureRisks(riskWithoutNode.of(placementRisk(layout.Placement{Code: s.Code, Groups: s.Groups}), node), losesData)
	switch {
	case p.hasOneStorageNode(): // No placement could do better.
		f.Severity = Note
		f.SetSteps(singleMachineRemedy)
		f.Why = fmt.Sprintf("this is the only storage node, so code %v protects %s from failed disks, but not from the loss of the machine", s.Code, subject)
	case p.Buckets[buckets[0]].LowRedundancyAccepted:
		f.markBucketAccepted(buckets[0])
	}
	return f
}

func (p *placement) hasOneStorageNode() bool {
	return !slices.ContainsFunc(p.Backends, func(b layout.Backend) bool { return b.Node != p.Backends[0].Node })
}
