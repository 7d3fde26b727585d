//go:build invariants

package invariant

// On reports whether invariants are checked. Use it to guard checks that need a loop.
const On = true

// Check panics unless the condition holds.
func Check(holds bool, format string, args ...any) {
	if !holds {
		fail(format, args)
	}
}
