package settings

import (
	"cmp"
	"time"

	"github.com/foci-store/foci/internal/core/compaction"
)

// history returns how much history a node keeps. If neither versions nor age is set, both results
// are zero, which tells a migrated backend to keep all history. Otherwise age is never zero.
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
