package clustercmd

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// diskNames names the backends in the output of a task. If the output hides internals, all backends of a disk share the
// disk's path as their name. The zero value names each backend by its group.
type diskNames struct {
	layout  *layout.Snapshot
	reports map[foci.BackendID]*report.BackendReport
}

// pathWait is the timeout for fetching the paths. It keeps a hung node from delaying the output a second time.
const pathWait = 2 * time.Second

// readDiskNames asks the nodes for the paths, because a disk may be mounted elsewhere than the layout says.
func readDiskNames(ctx context.Context, a *command.App, c *client.Client) diskNames {
	if !a.HidesInternals() {
		return diskNames{}
	}
	ctx, cancel := context.WithTimeout(ctx, pathWait)
	defer cancel()
	nodes, _ := peer.Nodes(ctx, c) // If a node does not respond, its disks are named by their IDs.
	return diskNames{peer.Of(c).Layout(), topology.ReportsByID(nodes)}
}

func (d diskNames) byDisk() bool { return d.layout != nil }

// id returns the same ID for all backends that share a name.
func (d diskNames) id(backend foci.BackendID) foci.BackendID {
	if d.byDisk() {
		if b := d.layout.Backend(backend); b != nil {
			return b.DiskID()
		}
	}
	return backend
}

// noun returns the word for the things that the output counts.
func (d diskNames) noun() string {
	if d.byDisk() {
		return "disk"
	}
	return "backend"
}

// header adapts the header of a table whose GROUP columns hold the results of [diskNames.cell].
func (d diskNames) header(columns string) string {
	if d.byDisk() {
		return strings.ReplaceAll(columns, "GROUP", "DISK")
	}
	return columns
}

// cell returns a backend's name for a table.
func (d diskNames) cell(backend foci.BackendID, g foci.Group) string {
	if !d.byDisk() {
		return strconv.Itoa(int(g))
	}
	disk := d.id(backend)
	if r := d.reports[disk]; r != nil {
		return cmp.Or(r.Dir, disk.Short())
	}
	return disk.Short()
}

// place returns the beginning of a message about a backend.
func (d diskNames) place(node string, backend foci.BackendID, g foci.Group) string {
	return "node " + node + ", " + strings.ToLower(d.header("GROUP")) + " " + d.cell(backend, g)
}

// mergeReports returns one report for each key, in the order of their first appearance. The add argument merges a
// report into the sum of the earlier reports that have the same key.
func mergeReports[R any, K comparable](reports []R, key func(*R) K, add func(sum, r *R)) (merged []R) {
	index := map[K]int{}
	for i := range reports {
		r := &reports[i]
		k := key(r)
		if at, known := index[k]; known {
			add(&merged[at], r)
			continue
		}
		index[k] = len(merged)
		merged = append(merged, *r)
	}
	return merged
}

// earlier returns the earlier of two times. The zero time means "never", and is the earliest.
func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
