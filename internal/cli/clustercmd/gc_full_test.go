package clustercmd

import (
	"testing"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestGCFailsIfAFullDiskHoldsGarbage(t *testing.T) {
	for compaction, fails := range map[report.CompactionReport]bool{
		{Full: true, Log: 500 << 20, Live: 450 << 20}:      true,
		{Full: true, Log: 500 << 20, Live: 500<<20 - 4096}: false,
		{Log: 500 << 20, Live: 450 << 20}:                  false,
	} {
		var r gcResult
		r.addCompactions(nil, []peer.ProcessStatus[[]report.CompactionReport]{{Is: &[]report.CompactionReport{compaction}}})
		if (len(r.Problems) > 0) != fails {
			t.Errorf("%+v: got the problems %q", compaction, r.Problems)
		}
	}
}
