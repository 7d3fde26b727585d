package groupcheck

import (
	"cmp"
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

// StoredBytes estimates the disk space of a bucket on one backend, from the backend's counters. The content of a large
// object is counted on the backends that store its chunks.
func StoredBytes(u record.Usage) uint64 {
	return uint64(max(0, u.StoredBytes()+(u.Objects+u.Versions)*recordOverhead))
}

// CodableBytes estimates the part of [StoredBytes] that erasure coding splits into shards. The counters do not show the
// sizes of single records, so the caller samples the records to find the codable share of the inline content. Without a
// sample, the estimate assumes that 256 KiB of each object's inline content stays replicated.
func CodableBytes(u record.Usage, sampledBytes, sampledCodable uint64) uint64 {
	inline, stored := u.InlineBytes(), u.StoredInlineBytes()
	codable := max(0, inline-(u.Objects+u.Versions)*record.MinCoded)
	switch {
	case sampledBytes > 0:
		codable = int64(float64(sampledCodable) / float64(sampledBytes) * float64(stored))
	case stored < inline: // The content's size decides which records are coded, and their shards hold compressed bytes.
		codable = int64(float64(codable) / float64(inline) * float64(stored))
	}
	return uint64(u.StoredChunkBytes() + codable)
}

// raisesMinSize reports whether the next layout makes a coded bucket expand the shards of its smallest objects.
func raisesMinSize(l *layout.Snapshot, next *layout.Layout, bucket string) bool {
	s := next.SchemeOf(bucket)
	return s.IsCoding() && s.Threshold() > l.SchemeOf(bucket).Threshold()
}

// addCopies estimates the data that each backend receives because it joins or expands its shards, and checks that the data fits.
func addCopies(l *layout.Snapshot, next *layout.Layout, p *report.GroupPlan, inventory status.Inventory) {
	add := func(o ring.Owner, bytes uint64) {
		if len(l.Backend(o.Backend).Points) == 0 && l.IsPlanned(l.Backend(o.Backend)) {
			return
		}
		p.Copies = append(p.Copies, report.GroupCopy{Backend: o.Backend, Node: l.NodeName(o.Node), Group: l.Backend(o.Backend).Group, Bytes: bytes})
	}
	scheme := next.SchemeOf(p.Bucket)
	for _, g := range without(p.Target, p.From) {
		p.BytesPerGroup = replicaSize(l, p.From, inventory, func(b status.BackendInventory) uint64 {
			if scheme == nil || scheme.State != erasure.Growing || len(without(scheme.Keep, scheme.Groups)) > 0 {
				return b.Bytes // If an original group leaves, the joining groups take full copies first.
			}
			return b.Bytes - b.Codable + b.Codable/uint64(scheme.Code.Data)
		})
		for o, share := range l.Ring.Shares(g) {
			b, bytes := inventory[o.Backend], uint64(share*float64(p.BytesPerGroup))
			if l.Regroup != nil && slices.Contains(l.Regroup.Involved, g) { // A returning group still has its records.
				bytes -= min(bytes, b.Bytes-b.Coded)
			}
			add(o, bytes)
		}
	}
	isRaised := raisesMinSize(l, next, p.Bucket)
	if scheme != nil && scheme.State == erasure.Expanding || isRaised { // A shard's space is freed only later, by compaction.
		expanded := func(b status.BackendInventory) uint64 {
			if isRaised {
				return b.Coded - min(b.Coded, b.Codable)
			}
			return b.Coded
		}
		p.BytesPerGroup = replicaSize(l, p.Target, inventory, expanded)
		for _, g := range p.Target {
			for o := range l.Ring.Shares(g) {
				add(o, expanded(inventory[o.Backend]))
			}
		}
	}
	p.Fits = fitCopies(p.Copies, inventory)
}

// RemainingGrowth returns the space that a backend of group g still needs for a bucket that is changing its code. The
// arguments give the size of the content that the backend holds as shards and stubs, and the disk space of those shards
// (shardBytes).
func RemainingGrowth(s *erasure.Scheme, g foci.Group, content, shardBytes int64) int64 {
	switch {
	case !s.IsRecoding():
		return 0
	case !slices.Contains(s.Groups, g):
		return -shardBytes
	}
	return content/int64(s.Code.Data) - shardBytes
}

// addRecoding is like [addCopies] for a conversion between two codes. A disk needs room for three things: the
// conversion's headroom; the manifest records, small objects and stubs of its joining groups; and any growth of its
// shards, including growth from other running conversions. Garbage counts as used space, and history counts as data,
// because the conversion keeps it.
func addRecoding(l *layout.Snapshot, next *layout.Layout, p *report.GroupPlan, inventory status.Inventory) {
	s, want := l.SchemeOf(p.Bucket), next.TargetOf(p.Bucket)
	if !s.IsRecoding() && want.Code == s.Code { // No record has the other code, so groups only leave.
		return
	}
	shards := func(b status.BackendInventory) uint64 { return b.ShardBytes + b.History }
	coded := func(b status.BackendInventory) uint64 { return min(b.Bytes, max(b.Codable, b.Coded)) }
	whole := replicaSize(l, s.Groups, inventory, func(b status.BackendInventory) uint64 { return b.Bytes - coded(b) + b.Forms*recordOverhead })
	content := replicaSize(l, s.Groups, inventory, func(b status.BackendInventory) uint64 { return coded(b) + b.History*uint64(s.Code.Data) })
	p.FromErasure = next.RecodedFrom(p.Bucket).Erasure()
	p.BytesPerGroup = whole + content/uint64(want.Code.Data)
	joins, growth, first := map[uint64]float64{}, map[uint64]float64{}, map[uint64]foci.BackendID{}
	for _, g := range slices.Concat(p.From, without(p.Target, p.From)) {
		for o, share := range l.Ring.Shares(g) {
			b := inventory[o.Backend]
			if !isNeeded(l.Backend(o.Backend)) {
				continue
			}
			if !slices.Contains(p.From, g) {
				joins[b.Pool()] += share * float64(whole)
			}
			if slices.Contains(p.Target, g) {
				growth[b.Pool()] += share * float64(content) / float64(want.Code.Data)
				first[b.Pool()] = cmp.Or(first[b.Pool()], o.Backend)
			}
			growth[b.Pool()] -= float64(shards(b))
		}
	}
	for _, b := range inventory {
		growth[b.Pool()] += float64(b.Growth)
	}
	for _, b := range l.Backends {
		if pool := inventory[b.ID].Pool(); first[pool] == b.ID {
			bytes := uint64(joins[pool]+max(0, growth[pool])) + erasure.Headroom(inventory[b.ID].Disk.Total)
			p.Copies = append(p.Copies, report.GroupCopy{Backend: b.ID, Node: l.NodeName(b.Node), Group: b.Group, Bytes: bytes})
		}
	}
	p.Fits = fitCopies(p.Copies, inventory)
}

// fitCopies sets the fields DiskBytes, Free and Fits of the copies, and reports whether all copies fit.
func fitCopies(copies []report.GroupCopy, inventory status.Inventory) bool {
	perDisk, allFit := make(map[uint64]uint64), true
	for _, c := range copies {
		perDisk[inventory[c.Backend].Pool()] += c.Bytes
	}
	for i := range copies {
		c := &copies[i]
		c.DiskBytes, c.Free, c.Fits = c.Bytes, -1, true
		if b := inventory[c.Backend]; b.Disk.ID != 0 {
			c.DiskBytes, c.Free, c.Fits = perDisk[b.Pool()], int64(b.Disk.Free), perDisk[b.Pool()] <= b.Disk.Free
		}
		allFit = allFit && c.Fits
	}
	return allFit
}

// spaceOf estimates the disk space of the subject's buckets now, and once they have reached the placement of the next layout.
func spaceOf(l *layout.Snapshot, next *layout.Layout, subject string, inventory status.Inventory) *report.GroupSpace {
	want := next.TargetOf(subject)
	now := l.PlacementsOf(subject)[0]
	dataShards := uint64(1)
	if s := l.SchemeOf(subject); s != nil {
		dataShards = uint64(s.Code.Data)
	}
	held := func(b status.BackendInventory) uint64 {
		if l.SchemeOf(subject).HasTwoCodes() {
			return b.Bytes - b.Coded + b.ShardBytes
		}
		return b.Bytes - b.Coded + b.Coded/dataShards
	}
	wanted := replicaSize(l, now.Groups, inventory, func(b status.BackendInventory) uint64 {
		codable := min(b.Bytes, max(b.Codable, b.Coded))
		if raisesMinSize(l, next, subject) {
			codable = min(b.Bytes, b.Codable)
		}
		return b.Bytes - codable + codable/uint64(max(1, want.Code.Data))
	})
	space, after := &report.GroupSpace{DiskAfter: wanted * uint64(len(want.Groups))}, newDisks(inventory)
	for _, g := range now.Groups {
		// A group that is down is assumed to hold as much as the fullest group.
		bytes := cmp.Or(replicaSize(l, []foci.Group{g}, inventory, held), replicaSize(l, now.Groups, inventory, held))
		space.DiskBefore += bytes
		after.spread(l.Ring, g, -float64(bytes))
	}
	for _, g := range want.Groups {
		after.spread(l.Ring, g, float64(wanted))
	}
	space.Room = report.Room{Before: newDisks(inventory).room(l.Ring, now), After: after.room(l.Ring, want)}
	return space
}

// replicaSize sums the results of the size function for each group, and returns the largest sum. It extrapolates the
// data of failed backends.
func replicaSize(l *layout.Snapshot, groups []foci.Group, inventory status.Inventory, size func(status.BackendInventory) uint64) (largest uint64) {
	for _, g := range groups {
		var bytes, covered float64
		for o, share := range l.Ring.Shares(g) {
			if b := inventory[o.Backend]; b.Failure == "" {
				bytes, covered = bytes+float64(size(b)), covered+share
			}
		}
		if covered > 0 {
			largest = max(largest, uint64(bytes/covered))
		}
	}
	return largest
}
