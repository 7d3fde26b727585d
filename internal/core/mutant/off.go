//go:build !mutants

package mutant

// Available reports whether this binary can switch rules off.
const Available = false

// On reports whether the rule is switched off. Without the tag "mutants" it never is.
func On(Name) bool { return false }

// Choose panics, because this binary has no mutants. Check [Available] first.
func Choose(...Name) (restore func()) { panic("mutants need the build tag mutants") }
