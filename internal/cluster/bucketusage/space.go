package bucketusage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Space is the capacity of a bucket's groups, in bytes of content after compression. Pending is the space that the
// backends of a coded bucket are about to free.
type Space struct{ Total, Free, Pending int64 }

const (
	// contentShare is the part of a disk that is expected to hold content. Record headers, checksums and
	// the index take the rest.
	contentShare = 0.97
	// stragglerWait is how long Measure waits for the other backends after the owners of most replicas have responded.
	stragglerWait = 250 * time.Millisecond
	// maxSpace caps the results, so that callers can add to them without overflow.
	maxSpace = 1 << 60
)

// diskReport is the response of one backend.
type diskReport struct {
	disk    wire.DiskSpace
	limited foci.BackendID // limited identifies the disk if it has a size limit.
	held    float64        // held is the fraction of the ring that the backend holds.
	share   float64        // share is the fraction of the bucket's content that the backend stores.
	// garbage is the disk space that compaction will free, and shrinking is the space that conversion will free.
	garbage, shrinking float64
	err                error
}

// pool identifies space that backends share: a file system, or the part of it that a disk's limit allows.
type pool struct {
	fileSystem uint64
	limited    foci.BackendID
}

func (r *diskReport) pool() pool { return pool{r.disk.ID, r.limited} }

// Measure estimates how much content a bucket's groups can take before the first disk is full. It fails
// with the StaleLayout or Denied error of a backend, or with NoQuorum if no backend reports its disk.
func Measure(ctx context.Context, l *layout.Snapshot, bucket string, call Call) (Space, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses, asked := make(chan diskReport, len(l.Backends)), 0
	for i := range l.Backends {
		if b := &l.Backends[i]; slices.Contains(l.GroupsOf(bucket), b.Group) && !l.IsUnused(b) {
			asked++
			go func() { responses <- askDisk(ctx, l, b, bucket, call) }()
		}
	}
	var reports []diskReport
	var held float64
	var failure error
	var giveUp <-chan time.Time
	for range asked {
		select {
		case r := <-responses:
			switch kind := foci.KindOf(r.err); {
			case kind == foci.StaleLayout || kind == foci.Denied:
				return Space{}, r.err
			case r.err != nil:
				failure = r.err
			case r.share > 0:
				reports, held = append(reports, r), held+r.held
			}
		case <-giveUp:
			return estimate(withoutShrinking(reports)), nil
		}
		if giveUp == nil && 2*held > float64(len(l.GroupsOf(bucket)))+minCovered {
			giveUp = time.After(stragglerWait)
		}
	}
	if len(reports) == 0 {
		return Space{}, &foci.Error{Kind: foci.NoQuorum, Msg: "no backend reported its free space", Fix: "run foci node ls to see which nodes are down or not upgraded", Err: failure}
	}
	if failure != nil {
		reports = withoutShrinking(reports)
	}
	return estimate(reports), nil
}

// withoutShrinking removes from the reports the space that shrinking full copies would free. Call it if a backend
// has not responded, because a full copy shrinks only while all its replicas respond.
func withoutShrinking(reports []diskReport) []diskReport {
	for i := range reports {
		reports[i].shrinking = 0
	}
	return reports
}

func askDisk(ctx context.Context, l *layout.Snapshot, b *layout.Backend, bucket string, call Call) diskReport {
	scheme := l.SchemeOf(bucket)
	m, err := call(ctx, &wire.Usage{Target: wire.Target{Epoch: l.Epoch, Group: b.Group, Backend: b.ID}, Buckets: []string{bucket}, Forms: scheme.IsCoding()})
	if err != nil {
		return diskReport{err: err}
	}
	reply, ok := m.(*wire.UsageReply)
	if !ok || reply.Disk == (wire.DiskSpace{}) {
		return diskReport{err: foci.Errorf(foci.NotReady, "backend %s does not report the size of its disk", b.ID.Short())}
	}
	share := 1.0
	for _, left := range l.Left(b) {
		share -= (float64(left.Last-left.First) + 1) / math.MaxUint64
	}
	if share < minCovered {
		share = 0
	}
	report := diskReport{disk: reply.Disk, held: share, share: share}
	if l.Backend(b.DiskID()).Limit > 0 {
		report.limited = b.DiskID()
	}
	if scheme.IsCoding() {
		report.share *= codedShare(scheme.Code, reply.Buckets)
		report.garbage = float64(reply.Garbage)
	}
	if scheme.IsCoding() && !scheme.IsRecoding() { // If a bucket is changing its code, most of the bytes that await conversion are already shards.
		for i := range reply.Buckets {
			report.shrinking += float64(max(reply.Buckets[i].Forms.WaitingBytes, 0)) * (1 - 1/float64(scheme.Code.Data))
		}
	}
	return report
}

// assumedCoded is the number of bytes of coded content that [codedShare] adds to a backend's real content.
// Without these bytes, a few small objects in a new bucket would dominate the estimate.
const assumedCoded = 64 << 20

// codedShare predicts the bytes that a backend stores for each byte of new content in a coded bucket. Small records are
// full copies, so the result is between 1/k and 1, and depends on the bucket's present mix of small and large records.
// The counters slice is empty, or has the entry of one bucket.
func codedShare(c record.Code, counters []wire.BucketUsage) float64 {
	content, coded := float64(assumedCoded), float64(assumedCoded)
	for i := range counters {
		u := &counters[i]
		content, coded = content+float64(fullCopyBytes(u)), coded+float64(u.Forms.CodedSize+u.Forms.WaitingBytes)
	}
	return 1 - min(1, coded/content)*(1-1/float64(c.Data))
}

// estimate returns the space of the disk that fills up first. A disk fills at a rate that is the sum of its
// backends' shares, so a disk that holds three replicas fills three times as fast.
func estimate(reports []diskReport) Space {
	shares, pending := map[pool]float64{}, map[pool]float64{}
	for _, r := range reports {
		shares[r.pool()] += r.share
		pending[r.pool()] += r.garbage + r.shrinking
	}
	total, free, eventual := float64(maxSpace), float64(maxSpace), float64(maxSpace)
	for _, r := range reports {
		perByte := contentShare / shares[r.pool()]
		total, free = min(total, float64(r.disk.Total)*perByte), min(free, float64(r.disk.Free)*perByte)
		eventual = min(eventual, (float64(r.disk.Free)+pending[r.pool()])*perByte)
	}
	space := Space{Total: int64(total), Free: int64(min(free, total))}
	space.Pending = int64(min(eventual, total)) - space.Free
	return space
}
