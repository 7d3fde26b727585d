package doctor

import (
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
)

// RemedyWhileDataIsMissing returns the remedy of a finding for a time at which the working disks may lack some data. A
// disk that has failed, or that healing has given up, may then hold the only copy.
func RemedyWhileDataIsMissing(f Finding) string {
	switch f.Kind {
	case Disk, HealingWaits, StuckMove, UnusedGroup:
		return "do not erase or discard any disk, even a failed disk, because it may hold the only copy of some data; " + f.Remedy
	}
	return f.Remedy
}

// lostLayout reports a node whose layout is older than its disks, usually because the node's directory was set up again.
func (e *examination) lostLayout(n *client.NodeStatus) {
	e.add(Layout, n.Name,
		fmt.Sprintf("the node serves nothing, because it has the layout of epoch %d, and its disks have used the layout of epoch %d", n.Node.Epoch, n.Node.DiskEpoch),
		fmt.Sprintf("keep all disks as they are, because their data is intact; start a node that has the newer layout; "+
			"or stop this node, replace layout.json in its directory with an exported or backed-up layout of epoch %d or later, and start the node; "+
			"if no such layout exists, restore a backup into a new cluster on other disks", n.Node.DiskEpoch))
}

// damageRemedy returns the remedy for a backend with damaged records.
func damageRemedy(b *client.BackendReport) string {
	if b.Irreparable == 0 {
		return repairDamage
	}
	return "no replica has an intact copy of " + display.Plural(int(b.Irreparable), "record") + ": for the names, see foci scrub --status; " +
		"restore or overwrite each object, or delete it with foci rm KEY; free the old content with foci gc --wait, and check again with foci repair run --wait"
}

// groupsWithData returns the groups in which some backend reports objects, versions or shards.
func groupsWithData(nodes []client.NodeStatus) map[foci.Group]bool {
	all := map[foci.Group]bool{}
	for i := range nodes {
		if n := nodes[i].Node; n != nil {
			for j := range n.Backends {
				b := &n.Backends[j]
				all[b.Group] = all[b.Group] || b.CurrentObjects > 0 || b.Versions > 0 || b.Shards > 0
			}
		}
	}
	return all
}

// unlistedData returns the finding for an unused group that holds data. Using the group or removing it could destroy that data.
func unlistedData(g foci.Group) Finding {
	return Finding{
		Kind: UnusedGroup, Thing: fmt.Sprintf("group %d", g),
		Why: "no bucket of the layout uses the group, but its disks hold objects",
		Remedy: "keep the group's disks; if a bucket has just left the group, wait until the disks have dropped its objects; " +
			"otherwise the layout is older than the disks and lacks a bucket: see foci layout history, and restore that bucket from a backup",
		Risks: []string{fmt.Sprintf("group %d holds unlisted data", g)},
	}
}
