package client

import (
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/cluster/layout"
)

func TestNodeStatusNamesOldRelease(t *testing.T) {
	t.Parallel()
	r := release.Since("0.4.0")[0]
	old := &ProcessStatus[NodeReport]{Is: &NodeReport{Build: "(devel) " + r.Commit[:12]}}
	if got := nodeStatus(&layout.Snapshot{Layout: &layout.Layout{}}, &layout.Node{}, old).Node.Build; got != "0.4.0" {
		t.Errorf("the node's build is %q, want 0.4.0", got)
	}
}
