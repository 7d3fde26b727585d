package object

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Missed records the oldest version of an object that a replica may be missing. With it, hint
// delivery does not need to compare the whole history, which can have thousands of versions. The
// zero value means that nothing is missing.
type Missed struct {
	Any  bool
	From foci.Version // zero: any version may be missing
}

// Add records a missed transaction. Pass zero if its version is unknown.
func (m *Missed) Add(v foci.Version) {
	if !m.Any || v.Less(m.From) && !mutant.On(mutant.NewestMissed) {
		m.From = v
	}
	m.Any = true
}
