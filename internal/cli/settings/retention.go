package settings

import (
	"cmp"
	"time"

	"github.com/foci-store/foci/internal/core/compaction"
)

// history returns how much history a node keeps. Both results are zero only if neither key is
// set, because a migrated backend keeps all history in that case.
func (r *Retention) history() (versions int, age time.Duration) {
	if r.Versions == nil && r.Age == nil {
		return 0, 0
	}
	if r.Versions != nil {
		versions = *r.Versions
	}
	if r.Age != nil {
		age = time.Duration(*r.Age)
	}
	return versions, cmp.Or(age, compaction.DefaultAge)
}
