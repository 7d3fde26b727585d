package casrecord

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
)

func TestRecordsOfAnUnsettledSetNeedAQuorumOfHolders(t *testing.T) {
	o := Operation{Config: quorum.Config{Plan: quorum.Plan{Groups: []foci.Group{1, 2, 3, 4}, Unsettled: 4}}}
	if cfg := o.recordConfig(); cfg.Holders() != 3 {
		t.Errorf("%d of 4 groups prove that every proposer has seen a record, want 3", cfg.Holders())
	}
}
