package runner

import (
	"fmt"
	"slices"
	"testing"
)

func TestJobsSpreadOverNodes(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	preferred := map[string]int{}
	for i := range 300 {
		var ranks []int
		for k, node := range nodes {
			r := rank(fmt.Sprint(i), node, slices.Delete(slices.Clone(nodes), k, k+1))
			if ranks = append(ranks, r); r == 0 {
				preferred[node]++
			}
		}
		if slices.Sort(ranks); !slices.Equal(ranks, []int{0, 1, 2}) {
			t.Fatalf("job %d has the ranks %v", i, ranks)
		}
	}
	for _, node := range nodes {
		if preferred[node] < 70 {
			t.Errorf("the nodes get %v jobs", preferred)
		}
	}
}
