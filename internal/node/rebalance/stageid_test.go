package rebalance

import (
	"encoding/hex"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
)

// TestStageIDIsStable pins the stage ID that release 0.3.0 stores in a checkpoint.
// With another ID, a node that is upgraded during a move would start the stage again.
func TestStageIDIsStable(t *testing.T) {
	move := &layout.Move{Began: 3, Switched: 4, Birth: foci.Birth{5}}
	cfg := &rangetransfer.Config{
		Group: 2, Sets: [][]foci.Group{{1, 2, 3}}, Switched: true, Parts: parts,
		Fragments: []ring.Fragment{{TokenRanges: []ring.TokenRange{{First: 6, Last: 7}}, Owners: []ring.Member{{Group: 1}}}, {}},
	}
	const want = "26370c947fbe6878954c60f92c2551847a0a23a67b8243098cbeb0346f842f77"
	if got := hex.EncodeToString(stageOf(move, cfg)); got != want {
		t.Errorf("got stage ID %s, want %s", got, want)
	}
}
