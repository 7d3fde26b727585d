package doctor

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// A node's directory is nearly full when less than a tenth of its file system is free, and also less than minDirectoryFree.
// A fraction alone would report a large shared disk that has plenty of room.
const minDirectoryFree = 512 << 20

// minIndexReserves is the free space that an index directory should have, as a multiple of its reserve.
const minIndexReserves = 3

const (
	growthNotice = 30 * day // growthNotice leaves time to buy a disk and to rebalance.
	growthUrgent = 7 * day
	// maxForecast limits [Forecast.FullIn].
	maxForecast = 10 * 365 * day
)

func (e *examination) nodeDirectory(n *peer.NodeStatus) {
	const harm = "the node cannot save layout changes, which healing and new buckets need"
	d := &n.Node.Directory
	subject := Subject{Type: OfDirectory, Name: d.Path, Node: n.Name}
	free := do("free up space on that file system, for example by deleting old logs, but delete none of the node's own files")
	switch {
	case n.Node.DirHung != "": // reported by hungDisks
	case d.WriteError != "":
		e.add(NodeDirectory, subject, "the node's directory cannot be written: "+d.WriteError+"; "+harm,
			do("%v; check its inodes (%v), its quota and the directory's permissions", free, see("df -i")),
			do("if it has become read-only, check dmesg and mount it again")).variant = "unwritable"
	case d.Free < min(d.Total/10, minDirectoryFree):
		e.add(NodeDirectory, subject, fmt.Sprintf("the node's directory is running out of space: only %d MiB are free; without space, %s", d.Free>>20, harm), free)
	}
}

// indexDirectories reports each nearly full index_dir once. If an index cannot be written, the node moves it off its
// device, and indexPlace reports that.
func (e *examination) indexDirectories(n *peer.NodeStatus) {
	reported := map[string]bool{}
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		dir := path.Dir(path.Dir(b.IndexDir)) // An index is in INDEX_DIR/NODE/BACKEND.
		if b.IndexMisplaced != "" || reported[dir] || b.IndexFree >= minIndexReserves*b.IndexReserve {
			continue
		}
		reported[dir] = true
		e.add(IndexDirectoryFull, Subject{Type: OfDirectory, Name: dir, Node: n.Name},
			fmt.Sprintf("the index directory is running out of space: only %d MiB are free; without space, disks stop serving while their indexes move to the data disks", b.IndexFree>>20),
			do("free up space on that file system, or set index_dir in foci.toml to a larger device and restart the node"))
	}
}

// Forecast says when a backend's disk will be full at the recent rate of growth.
type Forecast struct {
	Node  string     `json:"node"`
	Dir   string     `json:"dir"`
	Group foci.Group `json:"group"` // Group is 0 for an automatically placed disk.
	// PerDay is the growth of all backends on the disk.
	PerDay int64         `json:"bytes_per_day"`
	FullIn time.Duration `json:"full_in_ns"`
}

// When returns a phrase such as "in about 12 days".
func (f *Forecast) When() string {
	switch {
	case f.FullIn < day:
		return "within a day"
	case f.FullIn > 2*365*day:
		return "in over 2 years"
	}
	return "in about " + display.Plural(int(f.FullIn/day), "day")
}

// Forecasts returns the forecasts of the backends whose growth is known, earliest first.
func Forecasts(nodes []peer.NodeStatus) (all []Forecast) {
	var reports []*report.BackendReport
	perDay, reclaimable := map[topology.Volume]int64{}, map[topology.Volume]uint64{}
	for n := range topology.Responding(nodes) {
		for j := range n.Node.Backends {
			b := &n.Node.Backends[j]
			perDay[topology.VolumeOf(b)] += b.Growth.PerDay
			reclaimable[topology.VolumeOf(b)] += b.Growth.Reclaimable
			if b.Growth.Known {
				all, reports = append(all, Forecast{Node: n.Name, Dir: b.Dir, Group: b.Group, FullIn: maxForecast}), append(reports, b)
			}
		}
	}
	for i, r := range reports {
		if rate := perDay[topology.VolumeOf(r)]; rate > 0 {
			days := float64(r.Growth.Free+reclaimable[topology.VolumeOf(r)]) / float64(rate)
			all[i].PerDay, all[i].FullIn = rate, time.Duration(min(days*float64(day), float64(maxForecast)))
		}
	}
	slices.SortStableFunc(all, func(a, b Forecast) int {
		return cmp.Or(cmp.Compare(a.FullIn, b.FullIn), cmp.Compare(b.PerDay, a.PerDay))
	})
	return all
}

// growth reports the first disk of each group that will soon be full.
func (e *examination) growth(nodes []peer.NodeStatus) {
	reported := map[foci.Group]bool{}
	for _, f := range Forecasts(nodes) {
		if f.FullIn > growthNotice || reported[f.Group] {
			continue
		}
		reported[f.Group] = true
		owner := ownerOf(f.Group)
		why := fmt.Sprintf("the disk of %s on %s will be full %s, if it keeps growing by %v a day", f.Dir, f.Node, f.When(), display.Size(f.PerDay))
		found := e.add(DiskGrowing, owner, why, growthRemedy(nodes, &f, owner.Type), do("or %v", freeSpace))
		found.Risks = []Risk{riskFullInAMonth.of(owner)}
		if f.FullIn <= growthUrgent {
			found.Risks = append(found.Risks, riskFullInAWeek.of(owner))
		}
	}
}

// growthRemedy returns the step that gives a growing disk's data more room. The nodes report one backend for each disk.
func growthRemedy(nodes []peer.NodeStatus, f *Forecast, owner string) remedy.Step {
	disks, replace := 0, remedy.Step{}
	for n := range topology.Responding(nodes) {
		disks += len(n.Node.Backends)
		for j := range n.Node.Backends {
			if b := &n.Node.Backends[j]; n.Name == f.Node && b.Dir == f.Dir {
				replace = replaceDisk(n, b)
			}
		}
	}
	// Automatic placement uses the second and the third disk for further replicas, so these disks add no room.
	if f.Group == 0 && disks < safeGroups {
		return do("move the data to a larger disk: %v", replace)
	}
	return do("give the %s one more disk with %v", owner, addDisk(f.Node, f.Group))
}

// ownerOf returns the subject of a finding about a group. Group 0 stands for automatic placement.
func ownerOf(g foci.Group) Subject {
	if g == 0 {
		return cluster
	}
	return named("group", fmt.Sprint(g))
}
