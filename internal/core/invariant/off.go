//go:build !invariants

package invariant

// On reports whether invariants are checked. Use it to guard checks that need a loop.
const On = false

// Check does nothing in this binary.
func Check(bool, string, ...any) {}

var _ = fail
