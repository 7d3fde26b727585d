package doctor

import (
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	runRepair remedy.Command = "foci repair run --wait"
	seeScrub  remedy.Lookup  = "foci scrub --status"
)

// lostLayout reports a node whose layout is older than its disks, usually because the node's directory was set up again.
// Trying a layout that is still too old is safe, because the node then stays out of quorum.
func (e *examination) lostLayout(n *peer.NodeStatus, isAutomatic bool) {
	detail := fmt.Sprintf("it has the layout of epoch %d, and its disks have used the layout of epoch %d", n.Node.Epoch, n.Node.DiskEpoch)
	cause, file := detail, fmt.Sprintf("an exported or backed-up layout of epoch %d or later", n.Node.DiskEpoch)
	if isAutomatic {
		cause, file = "its layout is older than its disks", "the newest exported or backed-up layout"
	}
	e.add(LayoutLost, nodeNamed(n.Name), "the node serves nothing, because "+cause,
		do("keep all disks as they are, because their data is intact; start a node that has the newer layout"),
		do("or stop this node, replace layout.json in its directory with %s, and start the node", file),
		lose("if no such layout exists, restore a backup into a new cluster on other disks")).Detail = detail
}

// damageRemedy returns the remedy for a disk with damaged records. The damage need not be the disk's fault, because a
// new replica also counts the records that were damaged on every source.
func damageRemedy(b *report.BackendReport) remedy.Steps {
	if b.Irreparable == 0 {
		return remedy.Steps{
			do("copy the records from other replicas with %v", runRepair),
			lose("if no replica has an object intact, restore, overwrite or delete the object: see %v", seeScrub),
			do("replace the disk only if it keeps damaging records that other replicas have intact"),
		}
	}
	return remedy.Steps{lose("no replica has an intact copy of %s: for the names, see %v; "+
		"restore or overwrite each object, or delete it with %v; free the old content with %v, and check again with %v",
		display.Plural(int(b.Irreparable), "record"), seeScrub, removeKey, collectGarbage, runRepair)}
}

// groupsWithData returns the groups in which some backend reports objects, versions or shards.
func groupsWithData(nodes []peer.NodeStatus) map[foci.Group]bool {
	all := map[foci.Group]bool{}
	for _, b := range topology.BackendReports(nodes) {
		all[b.Group] = all[b.Group] || b.CurrentObjects > 0 || b.Versions > 0 || b.Shards > 0
	}
	return all
}

// unlistedData returns the finding for an unused group that holds data. Using the group or removing it could destroy that data.
func unlistedData(g foci.Group) Finding {
	f := New(GroupUnused, ownerOf(g), "no bucket of the layout uses the group, but its disks hold objects",
		do("keep the group's disks"),
		do("if a bucket has just left the group, wait until the disks have dropped its objects"),
		do("otherwise the layout is older than the disks and lacks a bucket: see %v, and restore that bucket from a backup", see("foci layout history")))
	f.Risks = []Risk{riskUnlistedData.of(g)}
	return f
}
