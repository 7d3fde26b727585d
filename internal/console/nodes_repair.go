package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// moveRow describes a running range transfer.
type moveRow struct {
	report.MoveReport
	State healthState
	Total int64 // Total estimates the number of objects to transfer. It is 0 if there is no estimate.
}

// maxMoveProgress limits the displayed progress, because the total is only an estimate.
const maxMoveProgress = 0.99

// Progress returns the estimated fraction of the transfer that is done. Total must not be 0.
func (m moveRow) Progress() float64 { return min(float64(m.Objects)/float64(m.Total), maxMoveProgress) }

// moveRows estimates the size of each transfer. The estimate is based on the backends that receive no data, preferably
// those in the target's group. If the group's disk is down or lost, only the other groups can supply an estimate. In an
// automatic cluster, the transfers to one disk share a row, whose group is 0.
func moveRows(l *topology.LayoutStatus, nodes []peer.NodeStatus) (rows []moveRow) {
	const anyGroup = 0
	objects, shares := map[foci.Group]float64{}, map[foci.Group]float64{}
	reports, disks, rowOf := topology.ReportsByID(nodes), topology.DiskIDs(l), map[foci.BackendID]int{}
	for _, m := range l.Moves {
		delete(reports, m.Backend)
	}
	for _, b := range l.Backends {
		if r := reports[b.ID]; r != nil && r.NotReady == "" {
			for _, g := range []foci.Group{b.Group, anyGroup} {
				objects[g] += float64(r.Objects)
				shares[g] += b.Share
			}
		}
	}
	for _, m := range l.Moves {
		row, g := moveRow{MoveReport: m, State: healthState(topology.MoveState(&m))}, m.Group
		if shares[g] == 0 {
			g = anyGroup
		}
		if shares[g] > 0 {
			row.Total = int64(objects[g] / shares[g] * m.Share)
		}
		if l.Automatic {
			row.Backend, row.Group = disks[m.Backend], 0
		}
		if at, known := rowOf[row.Backend]; known {
			first := &rows[at]
			first.Objects, first.Total, first.Why = first.Objects+row.Objects, first.Total+row.Total, cmp.Or(first.Why, row.Why)
			continue
		}
		rowOf[row.Backend] = len(rows)
		rows = append(rows, row)
	}
	return rows
}

// comparisonRow is the latest comparison of a pair of backends.
type comparisonRow struct {
	report.ComparisonReport
	Node           string
	Disk, WithDisk foci.BackendID
}

// InSync reports whether the latest comparison found no difference.
func (c comparisonRow) InSync() bool {
	return c.Error == "" && !c.Ended.IsZero() && c.Differ == 0 && !c.Equal.IsZero()
}

// repairView is the data of the page about rebalancing and repair.
type repairView struct {
	*clusterView
	Comparing bool // Comparing reports whether the first reading of the comparisons is still missing.
	Pairs     []comparisonRow
	Omitted   int // Omitted is the number of pairs that are not listed.
	Silent    []silentNode

	Total, InSync, Hints int
	Repaired             uint64
	MissingShards        int64 // MissingShards counts the shards to rebuild, which a comparison does not show.
}

// maxPairs limits the listed pairs, whose number grows with the square of the number of disks.
const maxPairs = 60

func (h *nodeHandlers) repair(ctx context.Context, _ url.Values) (any, error) {
	h.comparisons.demand()
	v := &repairView{clusterView: h.cluster(ctx)}
	reports := h.comparisons.get(ctx)
	v.Comparing, v.Silent = reports.Loading(), silentNodes(reports.Value)
	var behind, inSync []comparisonRow
	disks := topology.DiskIDs(v.Layout)
	for _, node := range reports.Value {
		if node.Is == nil {
			continue
		}
		for _, report := range *node.Is {
			v.Repaired += report.Repaired
			row := comparisonRow{report, node.Name, cmp.Or(disks[report.Backend], report.Backend), cmp.Or(disks[report.With], report.With)}
			if row.InSync() {
				inSync = append(inSync, row)
			} else {
				behind = append(behind, row)
			}
		}
	}
	v.Total, v.InSync, v.Pairs = len(behind)+len(inSync), len(inSync), slices.Concat(behind, inSync)
	if v.Total > maxPairs {
		v.Pairs, v.Omitted = v.Pairs[:maxPairs], v.Total-maxPairs
	}
	for i := range v.Nodes {
		for _, d := range v.Nodes[i].Disks {
			if d.Report != nil {
				v.Hints, v.MissingShards = v.Hints+d.Report.Hints, v.MissingShards+d.Report.MissingShards
			}
		}
	}
	return v, nil
}

func (h *nodeHandlers) startRepair(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), pollTimeout) // A hung node must not hold up the page.
	defer cancel()
	all, _ := topology.Comparisons(ctx, h.client, true) // A timeout is also reported for each node that it affects.
	silent := silentNodes(all)
	if len(silent) > 0 && len(silent) == len(all) {
		return foci.Errorf(foci.Unreachable, "no node confirmed the start of the repair: node %s: %s", silent[0].Name, silent[0].Error)
	}
	return h.ui.redirect(w, r, "/nodes/repair", fmt.Sprintf("Started a repair on %d of %d nodes.", len(all)-len(silent), len(all)))
}
