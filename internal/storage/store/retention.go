package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/index"
)

// retention is how much history the backend keeps, unless a bucket has its own.
func (b *Backend) retention() compaction.Retention {
	if b.KeepsHistory() {
		return forever
	}
	return compaction.Retention{Versions: b.opts.HistoryVersions, Age: max(b.opts.HistoryAge, 0)}
}

// retentionOf is how much history is kept of the objects of a bucket: all, while the layout is
// older than one that the backend has adopted, by which the bucket may have a retention of its own.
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

// present is the cut of what compaction may drop now.
func (b *Backend) present() []compaction.Cut {
	return []compaction.Cut{b.retention().Cut(b.opts.Now())}
}

// ownRetention is the retention of an object's bucket, if it has its own. The name is read from
// the log, unless no bucket has one.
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
