package topology

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

func TestGrowth(t *testing.T) {
	type groups = []foci.Group
	for _, c := range []struct {
		defaults, backends groups
		want               string // want gives the groups of the ordinals 3 to 5, the lightest group, whether that adds a replica, and the wider groups.
	}{
		{groups{1}, groups{1}, "1 2 3, 2 true, []"},
		{groups{1}, groups{1, 3}, "1 2 3, 2 true, [1 3]"},
		{groups{1}, groups{1, 2, 3, 4}, "1 2 3, 1 false, [1 2 3]"},
		{groups{1, 2, 3}, groups{1, 2, 3, 1, 4}, "1 2 3, 2 false, []"},
		{groups{2, 3, 4}, groups{2, 3, 4}, "2 3 4, 2 false, []"},
		{groups{1, 2, 3, 4, 5}, groups{1, 2, 3, 4, 5}, "4 5 1, 1 false, []"},
	} {
		l := &layout.Layout{Catalog: layout.Catalog{DefaultGroups: c.defaults}}
		for _, g := range c.backends {
			l.Backends = append(l.Backends, layout.Backend{Group: g, Weight: layout.DefaultWeight})
		}
		lightest := LightestGroup(l, 3)
		got := fmt.Sprintf("%d %d %d, %d %v, %v", GroupByOrdinal(l, 3, 3), GroupByOrdinal(l, 3, 4), GroupByOrdinal(l, 3, 5), lightest, AddsReplica(l, 3, lightest), WiderGroups(l, 3))
		if got != c.want {
			t.Errorf("default groups %v with backends in %v: got %q, want %q", c.defaults, c.backends, got, c.want)
		}
	}
}
