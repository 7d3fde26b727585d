package diagcmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestTxnsShowsForwardedRequests(t *testing.T) {
	n1, n2 := foci.NodeID{1}, foci.NodeID{2}
	gateway := &report.TxnStatus{
		Counters: report.TxnCounters{Forwarded: 12, ForwardFallbacks: 3},
		Pending:  []report.PendingTxn{{Peer: n2, Via: n1, Forwarded: true, State: "queued", Age: 2}, {Peer: n2, Via: n1, State: "queued", Age: 1}},
	}
	var out bytes.Buffer
	err := printTxns(&command.App{Stdout: &out}, []peer.ProcessStatus[report.TxnStatus]{
		{Name: "gateway", Is: gateway}, {Name: "n1", ID: n1, Is: &report.TxnStatus{}}, {Name: "n2", ID: n2, Is: &report.TxnStatus{}},
	})
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"PROCESS FORWARDED FALLBACKS gateway 12 3 PROCESS", "gateway n2 n1 (forwarder) ping 0 queued 1", "gateway n2 n1 ping 0 queued 1"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("the output lacks %q (%v):\n%s", want, err, &out)
		}
	}
}
