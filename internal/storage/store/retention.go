package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/index"
)

// retention returns the backend's default retention, which applies to buckets without their own.
func (b *Backend) retention() compaction.Retention {
	if b.dir.KeepsHistory() {
		return forever
	}
	return compaction.Retention{Versions: b.opts.HistoryVersions, Age: max(b.opts.HistoryAge, 0)}
}

// retentionOf returns the retention of a bucket. While the known layout is older than the
// adopted epoch, it keeps all history, because the newer layout may give the bucket its own
// retention.
func (b *Backend) retentionOf(bucket string) compaction.Retention {
	all := b.opts.Buckets()
	if all.AsOf() < b.Epoch() {
		return forever
	}
	if r, own := all.Retentions()[bucket]; own {
		return r
	}
	return b.retention()
}

// present returns the cut (history cutoff) below which compaction may currently drop history.
func (b *Backend) present() []compaction.Cut {
	return []compaction.Cut{b.retention().Cut(b.opts.Now())}
}

// ownRetention returns the retention of an object's bucket, if the bucket overrides the
// default. It reads the bucket name from the log only if some bucket has an override.
func (b *Backend) ownRetention(id *foci.ID, s *index.Summary) (r compaction.Retention, own bool, err error) {
	all := b.opts.Buckets().Retentions()
	if len(all) == 0 {
		return r, false, nil
	}
	h, err := b.anyHead(id, s)
	if err != nil || h == nil {
		return r, false, err
	}
	r, own = all[h.Name.Bucket]
	return r, own, nil
}
