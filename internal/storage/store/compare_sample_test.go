package store

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// compareSample is a cheaper [compare] for sweeps over many faults. It checks the numbers of objects and records, but
// reads only a few of the objects. If FOCI_FULL is set, as in the CI step "crash", it compares everything.
func compareSample(t *testing.T, b *Backend, m *storetest.Model) {
	t.Helper()
	if testmain.Size(false, true) {
		compare(t, b, m)
		return
	}
	checkTotals(t, b, m)
	const sampled = 8
	ids := slices.SortedFunc(maps.Keys(m.Logs), func(x, y foci.ID) int { return bytes.Compare(x[:], y[:]) })
	for _, id := range ids[:min(sampled, len(ids))] {
		noError(t, storetest.CompareObject(b, m, id))
	}
}
