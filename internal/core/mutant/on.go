//go:build mutants

package mutant

import (
	"os"
	"slices"
)

// Available reports whether this binary can switch rules off.
const Available = true

// Env is the environment variable that names the mutant with which a process starts.
const Env = "FOCI_MUTANT"

var chosen = []Name{Name(os.Getenv(Env))}

// On reports whether the rule is switched off in this process.
func On(n Name) bool { return slices.Contains(chosen, n) }

// Choose switches rules off in the whole process until restore is called. No state
// machine may run on another goroutine in the meantime.
func Choose(names ...Name) (restore func()) {
	previous := chosen
	chosen = names
	return func() { chosen = previous }
}
