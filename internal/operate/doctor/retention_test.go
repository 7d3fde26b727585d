package doctor

import (
	"strings"
	"testing"
)

func TestRetentionNamesTheNodesThatKeepAllHistory(t *testing.T) {
	nodes, l := well()
	nodes[0].Node.Backends[0].KeepsHistory = true
	nodes[1].Node = nil // it does not respond
	nodes[2].Node.Backends[0].KeepsHistory = true
	found := Reported(nodes, l, now)
	if len(found) != 1 || found[0].Kind != Retention || found[0].Thing != "n1, n3" || !strings.Contains(found[0].Remedy, "[retention]") {
		t.Errorf("found %+v, want one finding about [retention] on n1 and n3", found)
	}
}
