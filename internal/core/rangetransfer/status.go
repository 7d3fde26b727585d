package rangetransfer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/core/ring"
)

// Status is the progress of a move.
type Status struct {
	Switched bool // Switched is true while merging and false while copying.
	Moved    int  // Moved is the number of objects copied.
	Passes   int  // Passes is the number of completed copying passes.
	Owners   []Owner
}

// Owner is the progress of pulling from one old owner.
type Owner struct {
	ring.Member
	Fragments int   // Fragments is the number of fragments, or parts of fragments, that the owner has.
	Through   int   // Through is how many of the owner's fragments were pulled since the switch, or in this copying pass.
	Err       error // Err is the error of the last pull, or nil if it succeeded or there was none.
}

// Status returns the progress.
func (m *Machine) Status() Status {
	s := Status{Switched: m.cfg.Switched, Moved: m.moved, Passes: m.passes}
	for i := range m.sources {
		s.Owners = append(s.Owners, Owner{Member: m.sources[i].Member, Err: m.sources[i].err})
	}
	for i := range m.fragments {
		for k, from := range m.fragments[i].sources {
			s.Owners[from].Fragments++
			if m.fragments[i].pulled[k] {
				s.Owners[from].Through++
			}
		}
	}
	return s
}

// String formats the current pass and the number of parts pulled from each old owner, for
// logs.
func (s Status) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "pass %d", s.Passes+1)
	if s.Switched {
		b.Reset()
		b.WriteString("merging")
	}
	for _, o := range s.Owners {
		fmt.Fprintf(&b, ", %s %d/%d", o.Backend.Short(), o.Through, o.Fragments)
	}
	return b.String()
}

// Fraction returns the share of the parts that have been pulled from at least one owner in the current pass.
// The first owner supplies nearly all of a part's data. If prefills have copied a larger share, Fraction returns that share.
func (m *Machine) Fraction() float64 {
	pulled := 0
	for i := range m.fragments {
		if slices.Contains(m.fragments[i].pulled, true) {
			pulled++
		}
	}
	return max(float64(pulled)/float64(max(len(m.fragments), 1)), m.prefillShare)
}
