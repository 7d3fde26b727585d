package client

import (
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
)

func TestNodeStatusNamesOldRelease(t *testing.T) {
	t.Parallel()
	old := &ProcessStatus[NodeReport]{Is: &NodeReport{Build: "(devel) a5f9a8e051ad"}}
	if got := nodeStatus(&layout.Snapshot{Layout: &layout.Layout{}}, &layout.Node{}, old).Node.Build; got != "0.4.0" {
		t.Errorf("the node's build is %q, want 0.4.0", got)
	}
}
