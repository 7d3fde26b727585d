package clustercmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// TestSickNodeIsShown: a node that answers but takes no writes must not look
// like one that is well.
func TestSickNodeIsShown(t *testing.T) {
	node := func(backends ...report.BackendReport) *peer.NodeStatus {
		n := &peer.NodeStatus{Name: "n1", Up: true, Node: &report.NodeReport{}}
		for _, b := range backends {
			b.Group = 1
			n.Node.Backends = append(n.Node.Backends, b)
		}
		return n
	}
	full, broken := report.BackendReport{ReadOnly: "the disk is full"}, report.BackendReport{NotReady: "damaged", ReadOnly: "damaged"}
	skew := node(full)
	skew.Node.NotVoting = "its clock is wrong"
	for _, c := range []struct {
		n     *peer.NodeStatus
		state string
		why   string
	}{
		{node(report.BackendReport{}), "up", ""},
		{node(report.BackendReport{}, full), "read only", "node n1, group 1: the disk is full"},
		{node(broken, full), "not ready", "node n1, group 1: damaged"},
		{skew, "not voting", "node n1: its clock is wrong"},
	} {
		var out bytes.Buffer
		a := &command.App{Stderr: &out}
		warnAboutNode(a, c.n, false)
		if got := nodeRow(c.n)[4]; got != c.state || !strings.Contains(out.String(), c.why) || c.why == "" && out.Len() > 0 {
			t.Errorf("state %q and %q, want %q and %q", got, out.String(), c.state, c.why)
		}
	}
}
