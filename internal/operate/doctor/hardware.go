package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Hardware finds the disks that fail together although the planner treats them as independent. It adds notes on the
// disks about which Foci can promise nothing.
func Hardware(l *layout.Snapshot, nodes []peer.NodeStatus) []Finding {
	var anonymous, overlays, inMemory, pools, unchecked []string
	names, fileSystems := map[foci.BackendID]string{}, map[foci.BackendID]uint64{}
	for n := range topology.Responding(topology.ByDisk(l.IsAutomatic(), nodes)) {
		for i := range n.Node.Backends {
			b := &n.Node.Backends[i]
			name, h := n.Name+" "+b.Dir, &b.Hardware
			names[b.ID], fileSystems[b.ID] = name, h.FileSystem
			differs := func(other report.BackendReport) bool { return other.Hardware.FileSystem != h.FileSystem }
			switch {
			case h.IsAnonymous:
				anonymous = append(anonymous, name)
			case h.IsOverlay:
				overlays = append(overlays, name)
			case h.IsInMemory:
				inMemory = append(inMemory, name)
			case h.IsPool:
				pools = append(pools, name)
			case h.IsUnchecked && slices.ContainsFunc(n.Node.Backends, differs):
				unchecked = append(unchecked, name)
			}
		}
	}
	found := sharedDisks(l, topology.DevicesOf(nodes), names, fileSystems)
	addNote := func(disks []string, why, step string) {
		if len(disks) > 0 {
			found = append(found, disksFinding(StorageUncertain, disks, why, do("%s", step)))
			found[len(found)-1].Severity = Note
		}
	}
	const moveData = "stop the container, copy the directory to a named volume, and start a container with that volume in its place"
	for _, name := range anonymous {
		f := disksFinding(StorageUncertain, []string{name}, "the data is on an anonymous volume, which is lost with the container", do(moveData))
		f.Risks = []Risk{riskAnonymous.of(name)}
		found = append(found, f)
	}
	addNote(overlays, "the data is on an overlay file system, which is lost with the container", moveData)
	addNote(inMemory, "the data is in memory (tmpfs), and a reboot destroys it", "use such a disk only for tests")
	addNote(pools, "a RAID or pool counts as one disk, because its redundancy is unknown", "watch its health with its own tools")
	addNote(unchecked, "Foci could not check that these directories are on separate physical disks", "compare them with lsblk on the host")
	return found
}

// disksFinding returns a warning about several disks.
func disksFinding(code Code, names []string, why string, step remedy.Step) Finding {
	f := New(code, named("disks", listDisks(names)), why, step)
	f.Thing = f.Subject.Name
	return f
}

func listDisks(names []string) string {
	return strings.Join(topology.FirstOf(slices.Sorted(slices.Values(names)), maxNamedPlaces), ", ")
}

// sharedDisks returns a finding for each set of file systems that fail together. The directories of a single file system
// get no finding, because the planner already treats those directories as one disk.
func sharedDisks(l *layout.Snapshot, devices map[foci.BackendID][]uint64, names map[foci.BackendID]string, fileSystems map[foci.BackendID]uint64) (found []Finding) {
	physical, sets := layout.JoinDisks(devices), map[uint64][]foci.BackendID{}
	for id := range names {
		if disk := physical[id]; disk != 0 {
			sets[disk] = append(sets[disk], id)
		}
	}
	maps.DeleteFunc(sets, func(_ uint64, ids []foci.BackendID) bool {
		return !slices.ContainsFunc(ids, func(id foci.BackendID) bool { return fileSystems[id] != fileSystems[ids[0]] })
	})
	if len(sets) == 0 {
		return nil
	}
	actual, isLower := layout.UniformTolerance(foci.MaxGroups), false
	for _, p := range topology.UsedPlacements(l) {
		t := p.ToleranceOn(l.Ring, layout.Health{Disks: physical})
		actual, isLower = actual.Min(t), isLower || t.Below(p.ToleranceOn(l.Ring, layout.Health{Disks: fileSystems}))
	}
	for _, ids := range sets {
		var disks []string
		for _, id := range ids {
			disks = append(disks, names[id])
		}
		why := fmt.Sprintf("these directories are on one physical disk or pool, and fail together; the cluster can lose %s and still serve, or %s and keep its data",
			display.Plural(actual.Disks, "physical disk"), display.Plural(actual.DataDisks, "physical disk"))
		f := disksFinding(DiskShared, disks, why, do("add separate disks, and then remove all but one of these directories: see %v", helpRemove))
		f.noteIf(!isLower)
		f.Risks = failureRisks(riskOfPhysicalDisk.of(f.Subject.Name), actual.DataDisks == 0)
		found = append(found, f)
	}
	slices.SortFunc(found, func(a, b Finding) int { return strings.Compare(a.Thing, b.Thing) })
	return found
}
