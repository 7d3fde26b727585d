package topology

import (
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

// defaultReplicas is the number of replicas with which [SpaceAdvice] compares a coded bucket.
const defaultReplicas = 3

// SpaceAdvice explains why a coded bucket takes more space than three replicas would, and how to lower its minimum size. The results
// are empty if the bucket takes less space, if a conversion may still change the figures, or if the size cannot be lowered.
func SpaceAdvice(b *client.Bucket, r *bucketlayout.Redundancy) (why, remedy string) {
	e := b.Erasure
	if e == nil || e.State != string(erasure.Coding) || e.MinSize <= record.MinCodable || b.FileSystem {
		return "", ""
	}
	perByte, unit := r.DiskPerByte, "byte"
	if r.SavedBytes > 0 { // Compare with the compressed size, because three replicas would be compressed too.
		perByte, unit = float64(r.DiskBytes)/float64(max(1, r.ContentBytes-r.SavedBytes)), "compressed byte"
	}
	if !isSteady(r) || perByte <= defaultReplicas {
		return "", ""
	}
	why = fmt.Sprintf("bucket %s takes %.2f bytes on disk per %s, which is more than three replicas, because objects of up to %v have a copy in all %d groups",
		b.Name, perByte, unit, display.Size(e.MinSize), len(b.Groups))
	remedy = fmt.Sprintf("preview a lower limit with foci bucket set %s --erasure-min-size %v --dry-run", b.Name, display.Size(record.MinCodable))
	return why, remedy
}

// SmallObjects says how much space the full copies of small objects take, if that is at least a tenth of the size of
// all buckets on disk. It counts only the buckets whose minimum size can be lowered, and names the command for the
// bucket that wastes the most.
func SmallObjects(l *layout.Snapshot, buckets map[string]bucketlayout.Redundancy) string {
	var used, wasted, most float64
	var worst string
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		r, s := buckets[name], l.SchemeOf(name)
		used += float64(r.DiskBytes)
		if s == nil || s.State != erasure.Coding || s.Threshold() <= record.MinCodable || l.Buckets[name].FileSystem || !isSteady(&r) {
			continue
		}
		waste := contentOf(&r).Small * float64(s.Code.Shards()) * (1 - 1/float64(s.Code.Data))
		if wasted += waste; waste > most {
			most, worst = waste, name
		}
	}
	if wasted < max(used/10, record.MinCoded) {
		return ""
	}
	s := l.SchemeOf(worst)
	return fmt.Sprintf("waste %v (%.0f%%); to split those over %[4]v, at %[5]d seeks per read, run foci bucket set %[3]s --erasure-min-size %[4]v",
		display.Size(wasted), 100*wasted/used, worst, display.Size(record.MinCodable), s.Code.Data)
}

// ManyReplicas names a bucket that has many replicas because a wide default code has raised the default number of
// replicas. A Go program's first write creates such a bucket. The result is empty if there is none.
func ManyReplicas(l *layout.Snapshot, buckets map[string]bucketlayout.Redundancy) string {
	p, replicas := l.DefaultErasure, len(l.GroupsOf(""))
	if p == nil || !p.Code.IsWide() || replicas <= defaultReplicas {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		if buckets[name].DiskBytes > 0 && l.MovesWith(name, "") {
			return fmt.Sprintf("bucket %[1]s has %[2]d replicas, like the users and settings; run foci bucket set %[1]s --erasure %[3]v", name, replicas, p.Code)
		}
	}
	return ""
}

// isSteady reports whether a bucket's figures are complete, and no conversion is changing them.
func isSteady(r *bucketlayout.Redundancy) bool {
	return !r.Scanning && r.WaitingBytes == 0 && r.UnavailableBackends == 0
}
