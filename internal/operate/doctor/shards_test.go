package doctor

import (
	"regexp"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestCrowdedNodes(t *testing.T) {
	for _, test := range []struct {
		nodes string
		code  record.Code
		want  string
	}{
		{"1 2 3 4 5 6", record.Code{Data: 4, Parity: 2}, `^$`},
		{"14 25 36", record.Code{Data: 4, Parity: 2}, `^$`},
		{"1 2 3 456", record.Code{Data: 4, Parity: 2}, `^{crowded node n3456 .* groups 4,5,6 of bucket a and 1 more, .* only 2: .*objects are lost if the node is lost move 1 of[^{]*$`},
		{"1 2 3 456", record.Code{Data: 3, Parity: 3}, `^{crowded node n3456 .*stops reads and writes move 1 of[^{]*$`},
	} {
		l, _ := clusterOf(t, test.nodes, "1,2,3,4,5,6")
		coded := layout.Bucket{Erasure: &layout.Erasure{Scheme: erasure.Scheme{Code: test.code, Groups: l.GroupsOf(""), State: erasure.Coding}}}
		l.Buckets = map[string]layout.Bucket{"a": coded, "b": coded}
		if got := brief(newPlacement(l, nil).crowdedNodes()...); !regexp.MustCompile(test.want).MatchString(got) {
			t.Errorf("%+v: found %s", test, got)
		}
	}
}

func TestStuckMoveNamesUnreadableObjects(t *testing.T) {
	nodes := []peer.NodeStatus{{Name: "n1", Node: &report.NodeReport{Backends: []report.BackendReport{{MissingShards: 3}}}}}
	got := brief(Reported(nodes, &topology.LayoutStatus{Moves: []report.MoveReport{{Node: "n1", Merging: true, Stuck: true}}}, time.Now())...)
	if !regexp.MustCompile(`stuck move .*--accept-loss; .*foci bucket check`).MatchString(got) {
		t.Errorf("found %s", got)
	}
}

func TestMissingShards(t *testing.T) {
	nodes := []peer.NodeStatus{{Name: "n1", Node: &report.NodeReport{Backends: []report.BackendReport{
		{Dir: "complete", Shards: 9, WaitingBytes: 100}, {Dir: "rebuilding", MissingShards: 3}, {Dir: "stuck", MissingShards: 3, LostRecords: 1},
	}}}}
	got := brief(Reported(nodes, &topology.LayoutStatus{}, time.Now())...)
	if want := `^{missing shards n1 rebuilding .*3 missing shards.*repair run.*}{missing shards n1 stuck .*decode 1 record .*bucket check[^{]*$`; !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("found %s", got)
	}
}
