package store

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// compareSample is a cheaper [compare] for sweeps over many faults. It checks the numbers of objects and records, but
// reads only a few of the objects. If FOCI_FULL is set, it compares everything.
func compareSample(t *testing.T, b *Backend, m *storetest.Model) {
	t.Helper()
	if testmain.Size(false, true) {
		compare(t, b, m)
		return
	}
	checkTotals(t, b, m)
	const sampled = 8
	read := 0
	for id := range m.Logs {
		noError(t, storetest.CompareObject(b, m, id))
		if read++; read == sampled {
			return
		}
	}
}
