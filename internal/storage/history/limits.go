package history

import (
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Buckets provides the per-bucket settings of a layout. A Buckets value is immutable.
type Buckets interface {
	// AsOf returns the epoch of the layout that the settings come from.
	AsOf() foci.Epoch
	// HistoryLimits returns the per-bucket overrides of the backend's history limit. The backend does not modify the map.
	HistoryLimits() map[string]compaction.HistoryLimit
	// FormerHistoryLimits returns the earlier history limits of a bucket that has an override. Together with the
	// override, they cover all history of the bucket that any backend may have dropped.
	FormerHistoryLimits(bucket string) []compaction.Former
	// IsLocked reports whether a bucket has object lock.
	IsLocked(bucket string) bool
}

// Config holds a backend's settings for history.
type Config struct {
	Default compaction.HistoryLimit // Default applies to the buckets that have no history limit of their own.
	Buckets func() Buckets
	Now     func() int64
	// KeepsAll reports whether the backend ignores Default and keeps all history.
	KeepsAll func() bool
	// HoldManifests, if not nil, reports whether compaction must keep each expired manifest record until [ManifestTracker.Release].
	HoldManifests func() bool
}

// Policy decides how much of each object's history the backend keeps, and remembers how much
// compaction may already have dropped. It is safe for concurrent use.
type Policy struct {
	opts      Config
	reader    *reader.Reader
	manifests *ManifestTracker

	dropped atomic.Pointer[[]segment.Horizon] // horizons of the history that compaction may have dropped
}

// NewPolicy returns the policy for the objects that rd reads.
func NewPolicy(c Config, rd *reader.Reader) *Policy {
	return &Policy{opts: c, reader: rd, manifests: newManifestTracker(c)}
}

// Manifests returns the tracker of the manifest records that may have expired.
func (hp *Policy) Manifests() *ManifestTracker { return hp.manifests }

// SetDropped publishes the manifest's horizons, which bound the history that compaction may have dropped.
func (hp *Policy) SetDropped(horizons []segment.Horizon) { hp.dropped.Store(&horizons) }

// HistoryLimit returns the backend's default history limit, which applies to buckets without their own.
func (hp *Policy) HistoryLimit() compaction.HistoryLimit {
	if hp.opts.KeepsAll() {
		return Forever
	}
	return hp.opts.Default
}

// historyLimitOf returns the history limit of a bucket. The backend may have adopted an epoch whose layout it does not
// know yet. The returned limit then keeps all history, because the newer layout may give the bucket its own limit.
func (hp *Policy) historyLimitOf(bucket string) compaction.HistoryLimit {
	all := hp.opts.Buckets()
	if all.AsOf() < hp.reader.Visible().Epoch() {
		return Forever
	}
	if r, own := all.HistoryLimits()[bucket]; own {
		return r
	}
	return hp.HistoryLimit()
}

// cutoffKind selects the rules that determine an object's cutoff.
type cutoffKind uint8

const (
	expiredHistory    cutoffKind = iota // history that may be dropped at this moment
	droppedHistory                      // history that this backend may have dropped
	unreliableHistory                   // history that readers must not use
)

// cut returns the rule of a current history limit.
func (k cutoffKind) cut(r compaction.HistoryLimit, now int64) compaction.Cut {
	if k == expiredHistory {
		return r.Droppable(now)
	}
	return r.Cut(now)
}

// cutsOf returns the rules for an object. It reads the bucket name from the log only if some bucket has its own
// history limit.
func (hp *Policy) cutsOf(id *foci.ID, s *index.Summary, kind cutoffKind) (cuts []compaction.Cut, err error) {
	now := hp.opts.Now() // read before the layout, so that a history limit is never applied after its end time
	if all := hp.opts.Buckets(); len(all.HistoryLimits()) > 0 {
		h, err := hp.reader.AnyHeader(id, s)
		if err != nil {
			return nil, err
		}
		if h != nil {
			if r, own := all.HistoryLimits()[h.Name.Bucket]; own {
				return appendFormerCuts(append(cuts, kind.cut(r, now)), all.FormerHistoryLimits(h.Name.Bucket), s, now, kind), nil
			}
		}
	}
	if kind != expiredHistory {
		cuts = hp.pastCutoffs()
	}
	if kind != droppedHistory {
		cuts = append(cuts, kind.cut(hp.HistoryLimit(), now))
	}
	return cuts, nil
}

// ExpiredCuts returns the rules that select the history that compaction may drop from the object with row s.
func (hp *Policy) ExpiredCuts(bucket string, s *index.Summary, now int64) []compaction.Cut {
	cuts := []compaction.Cut{hp.historyLimitOf(bucket).Droppable(now)}
	return appendFormerCuts(cuts, hp.opts.Buckets().FormerHistoryLimits(bucket), s, now, expiredHistory)
}

// appendFormerCuts appends the rules of former history limits for the object with row s. For expiredHistory, it skips
// limits that have no end time, because a newer layout may show that they have already ended.
func appendFormerCuts(cuts []compaction.Cut, all []compaction.Former, s *index.Summary, now int64, kind cutoffKind) []compaction.Cut {
	for _, f := range all {
		if f.Ended != 0 || kind != expiredHistory {
			cuts = append(cuts, f.Cut(now, s.ReplicaState.BaseOp.IsVersioned()))
		}
	}
	return cuts
}

// expiredUntil returns the time up to which the superseded versioned records of a bucket have expired.
func (hp *Policy) expiredUntil(bucket string, now int64) int64 {
	until := now - int64(hp.historyLimitOf(bucket).Age)
	for _, f := range hp.opts.Buckets().FormerHistoryLimits(bucket) {
		if f.Ended != 0 {
			until = max(until, f.Until())
		}
	}
	return until
}

// DefaultHistoryLimits returns the default history limit first. The remaining limits cover the history that compaction
// dropped under earlier, shorter settings.
func (hp *Policy) DefaultHistoryLimits() []compaction.HistoryLimit {
	all := []compaction.HistoryLimit{hp.HistoryLimit()}
	if dropped := hp.dropped.Load(); dropped != nil {
		now := hp.opts.Now()
		for _, h := range *dropped {
			if r := (compaction.HistoryLimit{Versions: h.Keep, Age: time.Duration(max(now-h.Until, 0))}); h.Until > 0 && !r.Keeps(all[0]) {
				all = append(all, r)
			}
		}
	}
	return all
}

// HistoryLimitWatch detects changes of the buckets' history limits, after which history can expire without a write.
type HistoryLimitWatch struct {
	seen Buckets // seen holds the settings at the previous call, or nil.
}

// changed reports whether a history limit has changed since the previous call. It also compares former limits, because
// setting the end time of a former limit can make history expire.
func (w *HistoryLimitWatch) changed(all Buckets) bool {
	previous := w.seen
	w.seen = all
	if previous == nil || previous.AsOf() == 0 || previous.AsOf() == all.AsOf() {
		return false
	}
	for bucket := range all.HistoryLimits() {
		if !slices.Equal(previous.FormerHistoryLimits(bucket), all.FormerHistoryLimits(bucket)) {
			return true
		}
	}
	return !maps.Equal(previous.HistoryLimits(), all.HistoryLimits())
}

// Forever is the history limit that drops no history.
var Forever = compaction.HistoryLimit{Age: math.MaxInt64}

// HistoryLimitsChanged reports whether a bucket's history limit has changed since the previous call with the same watch.
func (hp *Policy) HistoryLimitsChanged(w *HistoryLimitWatch) bool {
	return w.changed(hp.opts.Buckets())
}
