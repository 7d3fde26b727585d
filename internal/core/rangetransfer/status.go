package rangetransfer

import (
	"fmt"
	"strings"

	"github.com/foci-store/foci/internal/core/ring"
)

// Status is the progress of a move.
type Status struct {
	Switched bool // it merges; else it copies
	Moved    int  // objects brought since the machine was made
	Passes   int  // of copying that have ended
	Owners   []Owner
}

// Owner is the progress with one old owner.
type Owner struct {
	ring.Member
	Fragments int   // that it has, or parts of fragments
	Through   int   // of them pulled: since the switch, or in this pass of copying
	Err       error // of the last pull; nil: it succeeded, or there was none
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

// String is for logs: in which pass the backend is, and how many parts it has pulled from each old
// owner.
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
