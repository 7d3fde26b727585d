package layout

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
)

// Retention is how much history of each object of a bucket is kept.
type Retention struct {
	Versions int           `json:"versions"` // number of earlier puts or removes to keep, with their appends
	Age      time.Duration `json:"age_ns"`   // minimum time to keep a replaced version
}

func (r *Retention) check() error {
	if r != nil && (r.Versions < 0 || r.Versions > compaction.MaxVersions || r.Age < 0) {
		return foci.Errorf(foci.Invalid, "retention of %d versions and %v: want 0 to %d versions and an age that is not negative", r.Versions, r.Age, compaction.MaxVersions)
	}
	return nil
}

func sameRetention(a, b *Retention) bool { return a == b || a != nil && b != nil && *a == *b }

// PastRetention describes the earlier retentions of a bucket. It is never modified in place.
type PastRetention struct {
	Former formerList `json:"former,omitempty"`
	// Pending is the epoch that the bucket's nodes must adopt before the former retentions can end, or 0.
	Pending foci.Epoch `json:"pending,omitempty"`
	// Inherited reports that the pending change replaces the nodes' own settings.
	Inherited bool `json:"inherited,omitempty"`
}

// maxFormer leaves room for the retentions that have not ended.
const maxFormer = 2 * compaction.MaxFormer

type formerList []compaction.Former

func (l *formerList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]compaction.Former)(l), maxFormer, "former retentions")
}

// IsPending reports whether a change waits for [BucketEditor.FinishRetention]. p may be nil.
func (p *PastRetention) IsPending() bool { return p != nil && p.Pending != 0 }
