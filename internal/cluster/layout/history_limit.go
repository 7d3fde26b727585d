package layout

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
)

// HistoryLimit is how much history of each object of a bucket is kept.
type HistoryLimit struct {
	Versions int           `json:"versions"` // number of earlier puts or removes to keep, with their appends
	Age      time.Duration `json:"age_ns"`   // minimum time to keep a replaced version
}

func (r *HistoryLimit) check() error {
	if r != nil && (r.Versions < 0 || r.Versions > compaction.MaxVersions || r.Age < 0) {
		return foci.Errorf(foci.Invalid, "history limit of %d versions and %v: want 0 to %d versions and an age that is not negative", r.Versions, r.Age, compaction.MaxVersions)
	}
	return nil
}

func sameHistoryLimit(a, b *HistoryLimit) bool { return a == b || a != nil && b != nil && *a == *b }

// PastHistoryLimit describes the earlier history limits of a bucket. It is never modified in place.
type PastHistoryLimit struct {
	Former formerList `json:"former,omitempty"`
	// Pending is the epoch that the bucket's nodes must adopt before the former history limits can end, or 0.
	Pending foci.Epoch `json:"pending,omitempty"`
	// Inherited reports that the pending change replaces the nodes' own settings.
	Inherited bool `json:"inherited,omitempty"`
}

// maxFormer limits the former history limits. It leaves room for those that have not ended.
const maxFormer = 2 * compaction.MaxFormer

type formerList []compaction.Former

func (l *formerList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]compaction.Former)(l), maxFormer, "former history limits")
}

// IsPending reports whether a change waits for [BucketEditor.FinishHistoryLimit]. p may be nil.
func (p *PastHistoryLimit) IsPending() bool { return p != nil && p.Pending != 0 }
