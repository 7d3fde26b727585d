// Package invariant checks invariants of the core machines. A binary built with the tag
// "invariants" panics with a [Violation] when a check fails. The simulator and the tests under the
// race detector use that tag. In all other binaries, [On] is the constant false and [Check] is
// empty.
//
// An invariant holds between events, or follows from a rule of the protocol. A condition that a
// peer can violate is not an invariant, and must produce an error instead.
package invariant

import "fmt"

// Violation is the panic value of a failed check.
type Violation string

// Error names the invariant.
func (v Violation) Error() string { return "invariant: " + string(v) }

func fail(format string, args []any) { panic(Violation(fmt.Sprintf(format, args...))) }
