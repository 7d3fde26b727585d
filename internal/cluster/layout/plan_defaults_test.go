package layout

import (
	"fmt"
	"strings"
	"testing"
)

func TestDefaultGroupsOfNewCluster(t *testing.T) {
	for _, test := range []struct{ nodes, listed, want string }{ // Each word of nodes holds the groups of one node.
		{"1", "", "1"},
		{"1 2 3 4 5", "", "1,2,3,4,5"},
		{"1 2 3 4 5 6", "", "1,2,3"},
		{"14 25 36", "", "1,2,3"},
		{"12 34 56", "", "1,3,5"},
		{"123 456", "", "1,2,4"},
		{"123456", "", "1,2,3"},
		{"1 2 3 4 5 6", "1,2,3,4,5,6", "1,2,3,4,5,6"},
	} {
		text := "cluster = 'c'\ndefault_groups = [" + test.listed + "]\n"
		for i, word := range strings.Fields(test.nodes) {
			text += fmt.Sprintf("[[node]]\nname = 'n%d'\naddr = ['127.0.0.1:%d:2-0']\n", i, 1025+i)
			for _, g := range word {
				text += fmt.Sprintf("[[node.backend]]\ngroup = %c\n", g)
			}
		}
		if got := GroupList(made(t, text).DefaultGroups); got != test.want {
			t.Errorf("%+v: got the default groups %s", test, got)
		}
	}
}
