package doctor

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// clusterOf returns a cluster with a node for each word. The digits of a word are the node's groups, and the
// prefix "-" marks a node that is down.
func clusterOf(t *testing.T, nodes, defaults string) (s *layout.Snapshot, down []peer.NodeStatus) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	text := "cluster = 'test'\ndefault_groups = [" + defaults + "]\n"
	for i, word := range strings.Fields(nodes) {
		text += fmt.Sprintf("[[node]]\nname = 'n%d%s'\naddr = ['127.0.0.1:%d:2-0']\n", i, word, 1025+i)
		for _, g := range strings.TrimPrefix(word, "-") {
			text += fmt.Sprintf("[[node.backend]]\ngroup = %c\n", g)
		}
	}
	plan, err := layout.ParsePlan([]byte(text))
	check(err)
	l, err := layout.Init(plan, rand.Reader)
	check(err)
	s, err = layout.NewSnapshot(l)
	check(err)
	for _, n := range l.Nodes {
		if strings.Contains(n.Name, "-") {
			down = append(down, peer.NodeStatus{ID: n.ID})
		}
	}
	return s, down
}

func TestGroups(t *testing.T) {
	for _, test := range []struct {
		nodes, defaults string
		want            []string
	}{
		{"1", "1", nil},
		{"12 3", "1,2,3", nil},
		{"1 2 -3 3", "1,2,3", nil},
		{"12", "1", []string{"group 2.*layout groups 1,2 "}},
		{"1 2", "1", []string{"group 2.*layout groups 1,2 .*one more group"}},
		{"1 2 3", "1", []string{"group 2.*groups 1,2,3 ", "group 3.*groups 1,2,3 ", "redundancy.*loses objects.*groups 1,2,3 "}},
		{"1 2 -3", "1,2", []string{"group 3.*start the group's nodes.*disk remove"}},
		{"1 2 -3 4", "1,2,3", []string{"group 4.*layout groups 1,2,4 "}},
		{"1 2 3 4 5", "1,2,3", []string{"groups 1,2,3,4,5 ", "groups 1,2,3,4,5 "}},
		{"14 25 36", "1,2,3", []string{"NAME --groups 4,5,6 ", "NAME --groups 4,5,6 ", "NAME --groups 4,5,6 "}},
		{"12 3 4", "1,2,3,4", []string{"redundancy.*and writes spread.*layout groups 1,3,4 "}},
		{"1 1 1", "1", []string{"redundancy.*disk add NODE --group 2"}},
	} {
		found := Groups(clusterOf(t, test.nodes, test.defaults))
		if len(found) != len(test.want) {
			t.Fatalf("%+v: found %v", test, found)
		}
		for i, want := range test.want {
			if !regexp.MustCompile(want).MatchString(brief(found[i])) {
				t.Errorf("nodes %s: found %v, want %s", test.nodes, found[i], want)
			}
		}
	}
}
