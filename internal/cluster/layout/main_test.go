package layout

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // Each encoded or parsed layout becomes garbage at once.
	m.Run()
}
