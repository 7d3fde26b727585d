package topology

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Subject is like [layout.RegroupSubject], but does not mention groups in an automatic cluster.
func Subject(isAutomatic bool, bucket string) string {
	if isAutomatic && bucket == "" {
		return "the buckets with the default redundancy"
	}
	return layout.RegroupSubject(bucket)
}

// ByDisk returns a copy of the reports in which each automatically placed disk is one backend of group 0. That
// backend has the disk's ID and directory, and the counts and problems of all the disk's backends.
func ByDisk(isAutomatic bool, nodes []peer.NodeStatus) []peer.NodeStatus {
	if !isAutomatic {
		return nodes
	}
	nodes = slices.Clone(nodes)
	for i := range nodes {
		if nodes[i].Node != nil {
			n := *nodes[i].Node
			n.Backends = mergedBackends(&n)
			nodes[i].Node = &n
		}
	}
	return nodes
}

func mergedBackends(n *report.NodeReport) []report.BackendReport {
	isExtra := func(b report.BackendReport) bool { return !b.DiskID.IsZero() && b.DiskID != b.ID }
	disks := slices.DeleteFunc(slices.Clone(n.Backends), isExtra)
	for i := range n.Backends {
		b := &n.Backends[i]
		at := slices.IndexFunc(disks, func(d report.BackendReport) bool { return d.ID == b.DiskID })
		if at < 0 {
			continue
		}
		disks[at].Group = 0
		// The planner creates backends all the time, and each needs a moment before it serves.
		isNew := b.NotReady != "" && b.Disk == "" && !b.Hung &&
			slices.ContainsFunc(n.Moves, func(m report.MoveReport) bool { return m.Backend == b.ID && !m.Merging })
		if isExtra(*b) && !isNew {
			addBackend(&disks[at], b)
		}
	}
	return disks
}

// addBackend adds the report of an extra backend to the report d of its disk.
func addBackend(d, b *report.BackendReport) {
	if d.NotReady == "" && (b.NotReady != "" || d.ReadOnly == "") {
		d.Refusal = b.Refusal
	}
	if d.NotReady == "" {
		d.NotReady, d.Hung, d.Disk, d.Opening, d.OpenPart = b.NotReady, b.Hung, b.Disk, b.Opening, b.OpenPart
	}
	if d.IndexMisplaced == "" && b.IndexMisplaced != "" {
		d.IndexMisplaced, d.IndexDir = b.IndexMisplaced, b.IndexDir
	}
	if b.ScrubLate {
		d.ScrubLate, d.ScrubPart = true, b.ScrubPart
	}
	d.ReadOnly, d.Failing, d.IndexWrong = cmp.Or(d.ReadOnly, b.ReadOnly), cmp.Or(d.Failing, b.Failing), cmp.Or(d.IndexWrong, b.IndexWrong)
	d.Scrubbed, d.ServiceTime = min(d.Scrubbed, b.Scrubbed), max(d.ServiceTime, b.ServiceTime)
	d.BestServiceTime = max(d.BestServiceTime, b.BestServiceTime)
	d.Records += b.Records
	d.Objects += b.Objects
	d.Bytes += b.Bytes
	d.LogBytes += b.LogBytes
	d.LiveBytes += b.LiveBytes
	d.GarbageBytes += b.GarbageBytes
	d.HistoryBytes += b.HistoryBytes
	d.LeftoverBytes += b.LeftoverBytes
	d.IndexBytes += b.IndexBytes
	d.VersionBytes += b.VersionBytes
	d.Hints += b.Hints
	d.Damaged += b.Damaged
	d.Irreparable += b.Irreparable
	d.Unconfirmed += b.Unconfirmed
	d.MissingShards += b.MissingShards
	d.LostRecords += b.LostRecords
	d.Growth.PerDay += b.Growth.PerDay
	d.Growth.Reclaimable += b.Growth.Reclaimable
	d.Growth.Known = d.Growth.Known || b.Growth.Known
}

// DiskIDs returns the ID by which an operator knows each backend of the layout.
func DiskIDs(l *LayoutStatus) map[foci.BackendID]foci.BackendID {
	ids := map[foci.BackendID]foci.BackendID{}
	for _, b := range l.AllBackends() {
		ids[b.ID] = b.ID
		if l.Automatic && !b.Disk.IsZero() {
			ids[b.ID] = b.Disk
		}
	}
	return ids
}

// DisksOf returns the state of each disk. An automatically placed disk has group 0; see [ByDisk].
func DisksOf(l *LayoutStatus, nodes []peer.NodeStatus) (disks []BackendStatus) {
	ids, byDisk := DiskIDs(l), LayoutStatus{Moves: slices.Clone(l.Moves)}
	for i := range byDisk.Moves {
		byDisk.Moves[i].Backend = ids[l.Moves[i].Backend]
	}
	nodes = ByDisk(l.Automatic, nodes)
	for _, b := range l.AllBackends() {
		if ids[b.ID] != b.ID {
			continue
		}
		if l.Automatic && !b.Disk.IsZero() {
			b.Group = 0
		}
		disks = append(disks, BackendStatusOf(&b, &byDisk, nodes))
	}
	return disks
}

// Responding yields the nodes that have responded, and therefore have a report.
func Responding(nodes []peer.NodeStatus) iter.Seq[*peer.NodeStatus] {
	return func(yield func(*peer.NodeStatus) bool) {
		for i := range nodes {
			if nodes[i].Node != nil && !yield(&nodes[i]) {
				return
			}
		}
	}
}

// BackendReports returns the reports of all backends on the nodes that have responded.
func BackendReports(nodes []peer.NodeStatus) (all []*report.BackendReport) {
	for n := range Responding(nodes) {
		for i := range n.Node.Backends {
			all = append(all, &n.Node.Backends[i])
		}
	}
	return all
}

// ReportsByID returns the reports of the backends on the nodes that have responded.
func ReportsByID(nodes []peer.NodeStatus) map[foci.BackendID]*report.BackendReport {
	all := map[foci.BackendID]*report.BackendReport{}
	for _, b := range BackendReports(nodes) {
		all[b.ID] = b
	}
	return all
}

// DevicesOf returns the IDs of the physical disks below each backend, for [layout.JoinDisks].
func DevicesOf(nodes []peer.NodeStatus) map[foci.BackendID][]uint64 {
	devices := map[foci.BackendID][]uint64{}
	for id, b := range ReportsByID(nodes) {
		for _, d := range b.Hardware.Devices {
			devices[id] = append(devices[id], d.ID)
		}
	}
	return devices
}

// Volume identifies the space that some backends share: a file system, or the limit of one disk.
type Volume struct {
	Device uint64
	Disk   foci.BackendID // Disk is zero unless the disk has a limit.
}

// VolumeOf returns the volume of a backend that is served.
func VolumeOf(b *report.BackendReport) Volume {
	if b.Growth.Limited {
		return Volume{b.Growth.Device, b.DiskID}
	}
	return Volume{Device: b.Growth.Device}
}

// KnownPlaces is like [PlacesOf], and adds the recorded places of the nodes that are down.
func KnownPlaces(l *layout.Snapshot, nodes []peer.NodeStatus) layout.Places {
	places := l.RecordedPlaces()
	maps.Copy(places, PlacesOf(nodes))
	return places
}

// RedundancyText returns a phrase such as "3 replicas" or "code 4+2".
func RedundancyText(p layout.Placement) string {
	if p.IsCoded() {
		return fmt.Sprint("code ", p.Code)
	}
	return display.Plural(len(p.Groups), "replica")
}

// FirstOf returns at most n texts, followed by a text that counts the omitted texts.
func FirstOf(texts []string, n int) []string {
	if len(texts) <= n {
		return texts
	}
	return append(texts[:n:n], fmt.Sprintf("and %d more", len(texts)-n))
}
