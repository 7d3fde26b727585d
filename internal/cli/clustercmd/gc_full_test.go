package clustercmd

import (
	"testing"

	"github.com/foci-store/foci/client"
)

func TestGCFailsIfAFullDiskHoldsGarbage(t *testing.T) {
	for report, fails := range map[client.CompactionReport]bool{
		{Full: true, Log: 500 << 20, Live: 450 << 20}:      true,
		{Full: true, Log: 500 << 20, Live: 500<<20 - 4096}: false,
		{Log: 500 << 20, Live: 450 << 20}:                  false,
	} {
		var r gcResult
		r.addCompactions(nil, []client.ProcessStatus[[]client.CompactionReport]{{Is: &[]client.CompactionReport{report}}})
		if (len(r.Problems) > 0) != fails {
			t.Errorf("%+v: got the problems %q", report, r.Problems)
		}
	}
}
