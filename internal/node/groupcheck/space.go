package groupcheck

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/ring"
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

// CodableBytes estimates the part of [StoredBytes] that erasure coding splits into shards. The counters do not show
// the sizes of single objects, so the estimate assumes that up to 256 KiB of each object's inline content stays replicated.
func CodableBytes(u record.Usage) uint64 {
	inline := max(0, u.Bytes+u.VersionBytes-u.HeadBytes)
	return uint64(max(0, u.ChunkBytes) + max(0, inline-(u.Objects+u.Versions)*record.MinCoded))
}

// addCopies estimates the data that each backend receives because it joins or expands its shards, and checks that the data fits.
func addCopies(l *layout.Snapshot, next *layout.Layout, p *report.GroupPlan, survey status.Survey) {
	perDisk := make(map[uint64]uint64)
	add := func(o ring.Owner, bytes uint64) {
		perDisk[survey[o.Backend].Disk.ID] += bytes
		p.Copies = append(p.Copies, report.GroupCopy{Backend: o.Backend, Node: l.NodeName(o.Node), Group: l.Backend(o.Backend).Group, Bytes: bytes, DiskBytes: bytes, Free: -1, Fits: true})
	}
	scheme := next.SchemeOf(p.Bucket)
	for _, g := range without(p.Target, p.From) {
		p.BytesPerGroup = replicaSize(l, p.From, survey, func(b status.BackendSurvey) uint64 {
			if scheme == nil || scheme.State != erasure.Growing || len(without(scheme.Keep, scheme.Groups)) > 0 {
				return b.Bytes // If an original group leaves, the joining groups take full copies first.
			}
			return b.Bytes - b.Codable + b.Codable/uint64(scheme.Code.Data)
		})
		for o, share := range l.Ring.Shares(g) {
			b, bytes := survey[o.Backend], uint64(share*float64(p.BytesPerGroup))
			if l.Regroup != nil && slices.Contains(l.Regroup.Involved, g) { // A returning group still has its records.
				bytes -= min(bytes, b.Bytes-b.Coded)
			}
			add(o, bytes)
		}
	}
	if scheme != nil && scheme.State == erasure.Expanding { // A shard's space is freed only later, by compaction.
		p.BytesPerGroup = replicaSize(l, p.Target, survey, func(b status.BackendSurvey) uint64 { return b.Coded })
		for _, g := range p.Target {
			for o := range l.Ring.Shares(g) {
				add(o, survey[o.Backend].Coded)
			}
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

// replicaSize returns the largest sum of size for any group. It extrapolates the data of failed backends.
func replicaSize(l *layout.Snapshot, groups []foci.Group, survey status.Survey, size func(status.BackendSurvey) uint64) (largest uint64) {
	for _, g := range groups {
		var bytes, covered float64
		for o, share := range l.Ring.Shares(g) {
			if b := survey[o.Backend]; b.Failure == "" {
				bytes, covered = bytes+float64(size(b)), covered+share
			}
		}
		if covered > 0 {
			largest = max(largest, uint64(bytes/covered))
		}
	}
	return largest
}
