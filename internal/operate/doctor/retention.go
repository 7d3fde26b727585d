package doctor

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// historyLimit finds nodes whose data was written by a release that kept every version.
func (e *examination) historyLimit(nodes []peer.NodeStatus) {
	var names []string
	for n := range topology.Responding(nodes) {
		if slices.ContainsFunc(n.Node.Backends, func(b report.BackendReport) bool { return b.KeepsHistory }) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	f := e.add(HistoryKept, cluster,
		"all history is kept and its space is never freed: the data was migrated from a release that kept every version, and [retention] is not set",
		lose("set age or versions under [retention] in foci.toml of every node, and restart the nodes one by one; history beyond those limits is then permanently deleted"))
	f.Thing, f.Risks = strings.Join(names, ", "), nameRisks(names)
}
