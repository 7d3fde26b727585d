package doctor

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// A disk is slow if its service time is slowDiskFactor times the median of the other disks, and the disk is not just of
// a slower type. Either of two tests rules out a slower type. In the first, the service time reaches brokenServiceTime,
// which no healthy disk does. In the second, it reaches both degradedServiceTime and degradedFactor times the disk's
// own best service time.
const (
	slowDiskFactor      = 5
	brokenServiceTime   = 100 * time.Millisecond
	degradedServiceTime = 10 * time.Millisecond
	degradedFactor      = 10
)

// slowDisks finds the disks that are much slower than their peers.
func (e *examination) slowDisks(nodes []peer.NodeStatus) {
	var times []time.Duration
	eachMeasuredDisk(nodes, func(_ *peer.NodeStatus, b *report.BackendReport) { times = append(times, b.ServiceTime) })
	if len(times) < 2 {
		return
	}
	slices.Sort(times)
	peers := times[(len(times)-2)/2] // If a disk is slower than this value, the value equals the lower median of the other disks.
	eachMeasuredDisk(nodes, func(n *peer.NodeStatus, b *report.BackendReport) {
		degraded := b.ServiceTime >= max(degradedServiceTime, degradedFactor*b.BestServiceTime)
		if b.ServiceTime < slowDiskFactor*peers || b.ServiceTime < brokenServiceTime && !degraded {
			return
		}
		why := fmt.Sprintf("the disk is much slower than its peers: an operation takes %v, and %v on the other disks",
			b.ServiceTime.Round(time.Millisecond), peers.Round(10*time.Microsecond))
		f := e.add(DiskSlow, diskOf(n, b), why,
			do("readers avoid the disk; check dmesg, smartctl and whether another program uses the disk"), do("if the disk is failing, %v", replaceDisk(n, b)))
		// Each doubling of the service time is a new risk, which must be accepted again.
		f.Risks = gradedRisks(riskSlowDisk.of(b.ID), bits.Len64(uint64(b.ServiceTime.Milliseconds())))
	})
}

// eachMeasuredDisk calls visit for each backend that has a service time and is not hung.
func eachMeasuredDisk(nodes []peer.NodeStatus, visit func(*peer.NodeStatus, *report.BackendReport)) {
	for n := range topology.Responding(nodes) {
		for j := range n.Node.Backends {
			if b := &n.Node.Backends[j]; b.ServiceTime > 0 && !b.Hung {
				visit(n, b)
			}
		}
	}
}
