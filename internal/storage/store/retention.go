package store

import (
	"maps"
	"sync/atomic"
	"time"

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

// cutoffKind selects the rules that determine an object's cutoff.
type cutoffKind uint8

const (
	expiredHistory    cutoffKind = iota // history that may be dropped at this moment
	droppedHistory                      // history that this backend may have dropped
	unreliableHistory                   // history that readers must not use
)

// cut returns the rule of a current retention.
func (k cutoffKind) cut(r compaction.Retention, now int64) compaction.Cut {
	if k == expiredHistory {
		return r.Droppable(now)
	}
	return r.Cut(now)
}

// cutsOf returns the rules for an object. It reads the bucket name from the log only if some bucket has its own
// retention.
func (hp *historyPolicy) cutsOf(id *foci.ID, s *index.Summary, kind cutoffKind) (cuts []compaction.Cut, err error) {
	now := hp.opts.Now() // before the layout is read, so that no retention applies after its end
	if all := hp.opts.Buckets(); len(all.Retentions()) > 0 {
		h, err := hp.reader.anyHead(id, s)
		if err != nil {
			return nil, err
		}
		if h != nil {
			if r, own := all.Retentions()[h.Name.Bucket]; own {
				return appendFormerCuts(append(cuts, kind.cut(r, now)), all.FormerRetentions(h.Name.Bucket), s, now, kind), nil
			}
		}
	}
	if kind != expiredHistory {
		cuts = hp.pastCutoffs()
	}
	if kind != droppedHistory {
		cuts = append(cuts, kind.cut(hp.retention(), now))
	}
	return cuts, nil
}

// appendFormerCuts appends the rules of former retentions for the object with row s. For expiredHistory, it skips
// retentions that have no end time, because a newer layout may show that they have already ended.
func appendFormerCuts(cuts []compaction.Cut, all []compaction.Former, s *index.Summary, now int64, kind cutoffKind) []compaction.Cut {
	for _, f := range all {
		if f.Ended != 0 || kind != expiredHistory {
			cuts = append(cuts, f.Cut(now, s.ReplicaState.BaseOp.IsVersioned()))
		}
	}
	return cuts
}

// expiredUntil returns the time up to which the superseded versioned records of a bucket have expired.
func (hp *historyPolicy) expiredUntil(bucket string, now int64) int64 {
	until := now - int64(hp.retentionOf(bucket).Age)
	for _, f := range hp.opts.Buckets().FormerRetentions(bucket) {
		if f.Ended != 0 {
			until = max(until, f.Until())
		}
	}
	return until
}

// DefaultRetentions returns the retention of the buckets without their own, followed by retentions that cover
// the history that compaction dropped under earlier, shorter settings.
func (g *Garbage) DefaultRetentions() []compaction.Retention {
	all := []compaction.Retention{g.history.retention()}
	if dropped := g.history.dropped.Load(); dropped != nil {
		now := g.history.opts.Now()
		for _, h := range *dropped {
			if r := (compaction.Retention{Versions: h.Keep, Age: time.Duration(max(now-h.Until, 0))}); h.Until > 0 && !r.Keeps(all[0]) {
				all = append(all, r)
			}
		}
	}
	return all
}

// retentionWatch detects changes of the buckets' retentions, after which history can expire without a write.
type retentionWatch struct {
	epoch foci.Epoch
	seen  map[string]compaction.Retention
}

// changed reports whether a retention has changed since the previous call.
func (w *retentionWatch) changed(all Buckets) bool {
	previous := *w
	*w = retentionWatch{all.AsOf(), all.Retentions()}
	return previous.epoch != 0 && previous.epoch != w.epoch && !maps.Equal(previous.seen, w.seen)
}
