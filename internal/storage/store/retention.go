package store

import (
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// historyPolicy decides how much of each object's history the backend keeps, and remembers how much
// compaction may already have dropped.
type historyPolicy struct {
	opts   *Options
	reader *reader
	dir    *Directory
	ranges *Ranges
	heads  *headTracker

	dropped atomic.Pointer[[]segment.Horizon] // horizons of the history that compaction may have dropped
}

// retention returns the backend's default retention, which applies to buckets without their own.
func (hp *historyPolicy) retention() compaction.Retention {
	if hp.dir.KeepsHistory() {
		return forever
	}
	return compaction.Retention{Versions: hp.opts.HistoryVersions, Age: max(hp.opts.HistoryAge, 0)}
}

// retentionOf returns the retention of a bucket. While the known layout is older than the
// adopted epoch, it keeps all history, because the newer layout may give the bucket its own
// retention.
func (hp *historyPolicy) retentionOf(bucket string) compaction.Retention {
	all := hp.opts.Buckets()
	if all.AsOf() < hp.reader.visible.currentEpoch() {
		return forever
	}
	if r, own := all.Retentions()[bucket]; own {
		return r
	}
	return hp.retention()
}

// currentCutoffs returns the retention rule that a compaction would apply at this moment.
func (hp *historyPolicy) currentCutoffs() []compaction.Cut {
	return []compaction.Cut{hp.retention().Cut(hp.opts.Now())}
}

// bucketRetention returns the retention of an object's bucket, if the bucket overrides the
// default. It reads the bucket name from the log only if some bucket has an override.
func (hp *historyPolicy) bucketRetention(id *foci.ID, s *index.Summary) (r compaction.Retention, overridden bool, err error) {
	all := hp.opts.Buckets().Retentions()
	if len(all) == 0 {
		return r, false, nil
	}
	h, err := hp.reader.anyHead(id, s)
	if err != nil || h == nil {
		return r, false, err
	}
	r, overridden = all[h.Name.Bucket]
	return r, overridden, nil
}
