package groupcheck

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
)

// recordOverhead approximates the bytes that a record needs for its header, name and index rows.
const recordOverhead = 256

// StoredBytes estimates the disk space of a bucket on one backend, from the backend's counters. The content of a
// large object counts where its chunks are.
func StoredBytes(u record.Usage) uint64 {
	inline := max(0, u.Bytes+u.VersionBytes-u.HeadBytes)
	return uint64(max(0, inline+u.ChunkBytes+(u.Objects+u.Versions)*recordOverhead))
}

// addCopies estimates the data that each joining backend receives, and checks that the data fits.
func addCopies(l *layout.Snapshot, p *report.GroupPlan, survey status.Survey) {
	perDisk := make(map[uint64]uint64)
	for _, g := range without(p.Target, p.From) {
		p.BytesPerGroup = replicaSize(l, p.From, survey)
		for o, share := range l.Ring.Shares(g) {
			b, bytes := survey[o.Backend], uint64(share*float64(p.BytesPerGroup))
			if l.Regroup != nil && slices.Contains(l.Regroup.Involved, g) { // A returning group still has its records.
				bytes -= min(bytes, b.Bytes)
			}
			perDisk[b.Disk.ID] += bytes
			p.Copies = append(p.Copies, report.GroupCopy{Backend: o.Backend, Node: l.NodeName(o.Node), Group: g, Bytes: bytes, DiskBytes: bytes, Free: -1, Fits: true})
		}
	}
	for i := range p.Copies {
		c := &p.Copies[i]
		if disk := survey[c.Backend].Disk; disk.ID != 0 {
			c.DiskBytes, c.Free, c.Fits = perDisk[disk.ID], int64(disk.Free), perDisk[disk.ID] <= disk.Free
		}
		p.Fits = p.Fits && c.Fits
	}
}

// replicaSize returns the size of the largest group's replica. It extrapolates the data of failed backends.
func replicaSize(l *layout.Snapshot, groups []foci.Group, survey status.Survey) (largest uint64) {
	for _, g := range groups {
		var bytes, covered float64
		for o, share := range l.Ring.Shares(g) {
			if b := survey[o.Backend]; b.Failure == "" {
				bytes, covered = bytes+float64(b.Bytes), covered+share
			}
		}
		if covered > 0 {
			largest = max(largest, uint64(bytes/covered))
		}
	}
	return largest
}
