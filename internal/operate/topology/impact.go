package topology

import (
	"context"
	"fmt"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/report"
)

// PlacementName names the buckets of a placement.
func PlacementName(p *report.PlacementImpact) string {
	switch {
	case p.MoreBuckets > 0:
		return fmt.Sprintf("bucket %s and %d more", p.Bucket, p.MoreBuckets)
	case p.Bucket == "" && p.Erasure != client.ErasureOff:
		return "new buckets"
	case p.Bucket == "" && p.Usable != report.Room{}:
		return "the default buckets"
	}
	return layout.RegroupSubject(p.Bucket)
}

// FailuresText formats one field of a tolerance.
func FailuresText(n int) string {
	if n < 0 {
		return "exceeded"
	}
	return fmt.Sprint(n)
}

// PlaceRows returns a table row for each tolerance of machine or zone failures, as far as the nodes report their
// places. The text in the kept argument names what survives without a quorum, such as "the data".
func PlaceRows(before, after report.Tolerance, kept string) (rows [][]string) {
	add := func(effect string, before, after int) {
		rows = append(rows, []string{effect, FailuresText(before), FailuresText(after)})
	}
	if after.MachinesKnown {
		add("machine failures, keeping a quorum", before.Machines, after.Machines)
		add("machine failures, keeping "+kept, before.DataMachines, after.DataMachines)
	}
	if after.ZonesKnown {
		add("zone failures, keeping a quorum", before.Zones, after.Zones)
		add("zone failures, keeping "+kept, before.DataZones, after.DataZones)
	}
	return rows
}

// RoomText formats one field of a [report.Room].
func RoomText(bytes int64) string {
	if bytes < 0 {
		return "unknown"
	}
	return display.Size(bytes).String()
}

// HasLessRoom reports whether a change reduces the room for new data. It ignores small differences, which come from
// uneven shares of the ring.
func HasLessRoom(r report.Room) bool { return r.After >= 0 && r.After < r.Before-r.Before/10 }

// NeedsConfirmation reports whether a layout change lowers the redundancy or overfills a disk. The impact may be nil.
func NeedsConfirmation(i *report.LayoutImpact) bool {
	return i != nil && (i.LowersRedundancy || !i.Fits)
}

// ImpactWarnings returns a sentence for each way in which a layout change makes the tolerance or the space worse. The
// impact may be nil.
func ImpactWarnings(i *report.LayoutImpact) (warnings []string) {
	if i == nil {
		return nil
	}
	for j := range i.Placements {
		p := &i.Placements[j]
		if p.LowersRedundancy || layout.Tolerance(p.After).BelowInPlaces(layout.Tolerance(p.Before)) {
			loss := lossText(p.Before, p.After)
			if before := layout.Tolerance(p.Before); i.Planned != nil && before.Min(layout.Tolerance(p.After)) == before {
				loss = "the data will survive fewer failures than it did while all disks worked"
			}
			warnings = append(warnings, "the change lowers the redundancy of "+PlacementName(p)+": "+loss)
		}
		if HasLessRoom(p.Room) {
			warnings = append(warnings, fmt.Sprintf("the change leaves %s room for %s instead of %s", PlacementName(p), RoomText(p.Room.After), RoomText(p.Room.Before)))
		}
	}
	if i.Planned != nil {
		return append(warnings, plannedWarnings(i)...)
	}
	for _, c := range i.Copies {
		if !c.Fits {
			warnings = append(warnings, fmt.Sprintf("the data does not fit: a disk of node %s in group %d receives about %v, and has %v free",
				c.Node, c.Group, display.Size(c.DiskBytes), display.Size(c.Free)))
		}
	}
	return warnings
}

// plannedWarnings returns the sentences about a change that automatic placement carries out.
func plannedWarnings(i *report.LayoutImpact) (warnings []string) {
	p := i.Planned
	add := func(applies bool, format string, args ...any) {
		if applies {
			warnings = append(warnings, fmt.Sprintf(format, args...))
		}
	}
	add(p.ReplicasAfter != p.ReplicasBefore, "the default buckets, the users and the settings get %s instead of %d",
		display.Plural(p.ReplicasAfter, "replica"), p.ReplicasBefore)
	if text := GrowthWarning(p.ReplicasBefore, p.ReplicasAfter); text != "" {
		warnings = append(warnings, text)
	}
	for _, c := range i.Copies {
		add(!c.Fits, "the data does not fit: disk %s of node %s would be full, and refuse writes", c.Backend.Short(), c.Node)
	}
	add(p.Pauses, "requests to buckets with one or two replicas pause briefly at the end of each move")
	add(p.Wait != "", "some moves have to wait: %s", p.Wait)
	add(len(p.Pinned) > 0, "these buckets have groups of their own, which stay manual: %s", strings.Join(p.Pinned, ", "))
	add(len(p.Unpinned) > 0, "these buckets use groups that Foci has placed before, so their data may move to any disk: %s; "+
		"to keep a bucket on chosen disks, move it to new groups", strings.Join(p.Unpinned, ", "))
	return warnings
}

// GrowthWarning returns the warning about the steps between two numbers of replicas, or "". A step to an even number
// raises the quorum. For example, four replicas on three machines lose their quorum if the machine with two replicas is down.
func GrowthWarning(before, after int) string {
	even := before + 2 - before%2
	if before < 3 || even >= after { // Fewer than three replicas tolerate no outage anyway.
		return ""
	}
	return fmt.Sprintf("during the change, the data temporarily has %d replicas, of which %d must respond; keep all machines running until it ends, "+
		"because a machine or zone may hold several of those replicas", even, even/2+1)
}

// PlacesWarning returns the warning about a change of groups that lowers the tolerance for machines or zones, or "".
// Such a change needs a confirmation only if it leads to a wide code.
func PlacesWarning(p *report.GroupPlan) string {
	if p.Running || !layout.Tolerance(p.After).BelowInPlaces(layout.Tolerance(p.Before)) {
		return ""
	}
	return "after the change, " + lossText(p.Before, p.After)
}

// lossText describes the most serious way in which a tolerance falls.
func lossText(before, after report.Tolerance) string {
	for _, f := range []struct {
		before, after    int
		subject, failure string
	}{
		{before.DataNodes, after.DataNodes, "the data survives", "node failure"},
		{before.Nodes, after.Nodes, "reads and writes survive", "node failure"},
		{before.DataDisks, after.DataDisks, "the data survives", "disk failure"},
		{before.Disks, after.Disks, "reads and writes survive", "disk failure"},
		{before.DataMachines, after.DataMachines, "the data survives", "machine failure"},
		{before.Machines, after.Machines, "reads and writes survive", "machine failure"},
		{before.DataZones, after.DataZones, "the data survives", "zone failure"},
		{before.Zones, after.Zones, "reads and writes survive", "zone failure"},
	} {
		if f.after < f.before {
			return fmt.Sprintf("%s %s instead of %s", f.subject, display.Plural(max(f.after, 0), f.failure), FailuresText(f.before))
		}
	}
	return "more of the groups share a node or a disk"
}

// DefaultGroupsLimit explains why a stated tolerance is below the tolerance of the objects. It returns "" if it is not.
func DefaultGroupsLimit(isAutomatic bool, stated, objects report.Tolerance) string {
	if stated.Nodes >= objects.Nodes && stated.Disks >= objects.Disks && stated.Machines >= objects.Machines && stated.Zones >= objects.Zones {
		return ""
	}
	text := "the objects alone tolerate the failure of " + ToleranceText(objects) + ", but S3 also needs the users and settings"
	if isAutomatic {
		return text + ", which have the default replicas; to protect them better, see foci help layout replicas"
	}
	return text + " on the default groups; to protect them better, see foci help layout groups"
}

// withGroups predicts the placement of the groups that a dry run has chosen but not placed, and adds their backends to
// the inventory.
func withGroups(l *layout.Snapshot, p layout.Placement, inventory status.Inventory) (*layout.Snapshot, error) {
	if l.HasGroups(p.Groups) {
		return l, nil
	}
	m, err := l.Model(p)
	if err != nil {
		return nil, err
	}
	planned, err := l.WithGroups(m)
	if err != nil {
		return nil, err
	}
	inventory.AddPlanned(l, planned)
	return layout.NewSnapshot(planned)
}

// DescribePlacement returns sentences about the space and the tolerance of a new bucket, including warnings if the bucket
// is worse off than one on the default groups. An empty name stands for any new bucket.
func DescribePlacement(ctx context.Context, cl *client.Client, bucket string, p layout.Placement) []string {
	l := peer.Of(cl).Layout()
	inventory := peer.Of(cl).Inventory(ctx, l, nil)
	l, err := withGroups(l, p, inventory)
	if err != nil {
		return nil
	}
	o, reference := groupcheck.OutlookOf(l, bucket, p, inventory), "on the default groups"
	if l.IsAutomatic() {
		reference = "with the default replicas"
	}
	stated, objects, defaults := report.Tolerance(o.Stated), report.Tolerance(o.Objects), report.Tolerance(o.Defaults)
	perByte := float64(len(p.Groups)) / float64(max(1, p.Code.Data))
	texts := []string{fmt.Sprintf("disk per byte of large objects: %.2f; room: %s; may still fail: %s", perByte, RoomText(o.Room.After), ToleranceText(stated))}
	if limit := DefaultGroupsLimit(l.IsAutomatic(), stated, objects); limit != "" {
		texts = append(texts, limit)
	}
	if t, usual := layout.Tolerance(objects), layout.Tolerance(defaults); t.Below(usual) || t.BelowInPlaces(usual) {
		texts = append(texts, "the redundancy is lower than "+reference+": "+lossText(defaults, objects))
	}
	if HasLessRoom(report.Room(o.Room)) {
		texts = append(texts, "the room is smaller than "+reference+", which have "+RoomText(o.Room.Before))
	}
	return texts
}
