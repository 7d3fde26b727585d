package healing

import "github.com/foci-store/foci/internal/core/mutant"

// These constants say how many failures are too many to be independent of each other.
const (
	machineShare = 5 // One machine may be down, or 1/machineShare of the machines if that is more.
	diskShare    = 3 // minDisks disks may have failed, or 1/diskShare of the disks if that is more.
	minDisks     = 2
)

// isOutage reports whether so many machines or disks have failed that the likely cause is a partition or a power cut
// (invariant 5). Nodes in maintenance and disks that are leaving the cluster do not count. Neither do the failures that
// healing is already repairing.
func (c *Cluster) isOutage() bool {
	isDown := make(map[*Node]bool) // The map's keys are the nodes that store data.
	isKnown := make(map[*Node]bool)
	disks, failedDisks := make(map[*Backend]bool), make(map[*Backend]bool)
	for _, b := range c.Backends {
		if !b.HasRanges || b.isLeaving() && b.IsAbsent() {
			continue
		}
		isDown[b.Node] = !b.Node.IsUp && !b.Node.InMaintenance
		isKnown[b.Node] = isKnown[b.Node] || b.Stage == Draining && b.Cause == NodeDown
		disks[b.disk()] = true
		if b.Disk.State == Failed && b.Stage != Draining && b.disk().Stage != Draining && !b.Node.InMaintenance {
			failedDisks[b.disk()] = true
		}
	}
	machines, downMachines, downNodes := make(map[string]bool), make(map[string]bool), 0
	for n, down := range isDown {
		machine := n.Machine
		if machine == "" {
			machine = "\x00" + n.Name
		}
		machines[machine] = true
		if down && !isKnown[n] {
			downMachines[machine] = true
			downNodes++
		}
	}
	units, downUnits := len(machines), len(downMachines)
	if units == 1 { // In a cluster on one machine, count nodes instead of machines.
		units, downUnits = len(isDown), downNodes
	}
	isMany := downUnits > max(1, units/machineShare) || downNodes > max(1, len(isDown)/2) || len(failedDisks) > max(minDisks, len(disks)/diskShare)
	return isMany && !mutant.On(mutant.HealingDuringOutage)
}
