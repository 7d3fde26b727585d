package topology

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestSafety(t *testing.T) {
	var disks map[foci.BackendID]uint64
	for _, c := range []struct {
		name, groups string
		change       func(f *fixture)
		// want has the access, the weakest bucket, the tolerated disks, nodes and machines, and whether redundancy is reduced.
		want string
	}{
		{"healthy", "123", func(*fixture) {}, `0 "" 1 1 1 false`},
		{"node down", "123", func(f *fixture) { f.down(0) }, `0 "" 0 0 0 true`},
		{"two nodes of one group down", "1231", func(f *fixture) { f.down(0); f.down(3) }, `0 "" 0 0 0 true`},
		{"no quorum", "123", func(f *fixture) { f.down(0); f.down(1) }, `4 "" 0 0 0 true`},
		{"failed disk", "123", func(f *fixture) { f.backend(0).NotReady = "I/O error" }, `0 "" 0 0 0 true`},
		{"refill", "123", func(f *fixture) { f.refill(0) }, `0 "" 0 0 0 true`},
		{"full disk", "123", func(f *fixture) { f.backend(0).ReadOnly = "full" }, `0 "" 0 0 0 true`},
		{"two full disks", "123", func(f *fixture) { f.backend(0).ReadOnly, f.backend(1).ReadOnly = "full", "full" }, `2 "" 0 0 0 true`},
		{"objects in doubt", "123", func(f *fixture) { f.backend(0).Unconfirmed = 1 }, `0 "" 0 0 0 true`},
		{"in doubt and down", "123", func(f *fixture) { f.backend(0).Unconfirmed = 1; f.down(1) }, `4 "" 0 0 0 true`},
		{"damage on one disk", "123", func(f *fixture) { f.backend(0).Damaged = 1 }, `0 "" 0 0 0 true`},
		{"damage on two disks", "123", func(f *fixture) { f.backend(0).Damaged, f.backend(1).Damaged = 1, 1 }, `0 "" 0 0 0 true`},
		{"crowded machine", "123", func(f *fixture) { f.Nodes[1].Node.Machine = "m0" }, `0 "" 1 1 0 false`},
		{"unnamed machine", "123", func(f *fixture) { f.Nodes[1].Node.Machine = "" }, `0 "" 1 1 unknown false`},
		{"shared disk", "123", func(f *fixture) { disks[f.backend(1).ID] = disks[f.backend(0).ID] }, `0 "" 0 1 1 false`},
		{"unknown disk", "123", func(f *fixture) { f.Nodes[1].Node.Machine = "m0"; delete(disks, f.backend(1).ID) }, `0 "" 0 1 0 false`},
		{"bucket on one group", "1234", func(f *fixture) { f.bucket(record.Code{}, 4) }, `0 "docs" 0 0 0 false`},
		{"its group is down", "1234", func(f *fixture) { f.bucket(record.Code{}, 4); f.down(3) }, `4 "docs" 0 0 0 true`},
		{"code, one down", "123456", func(f *fixture) { f.coded(); f.down(5) }, `0 "" 1 1 1 true`},
		{"code, shards missing", "123456", func(f *fixture) { f.coded(); f.down(5); f.backend(4).MissingShards = 1 }, `0 "docs" 0 0 0 true`},
		{"code, too many shards missing", "123456", func(f *fixture) { f.coded(); f.down(5); f.down(4); f.backend(3).MissingShards = 1 }, `1 "docs" 0 0 0 true`},
		{"key missing", "123", func(f *fixture) { f.loseKey(0) }, `0 "" 0 0 0 true`},
		{"key missing and down", "123", func(f *fixture) { f.loseKey(0); f.down(1) }, `3 "" 0 0 0 true`},
		{"takeover in one group", "12323", func(f *fixture) { f.takeOver(f.Nodes[3].ID) }, `0 "" 0 0 0 true`},
		{"takeover in two groups", "12323", func(f *fixture) { f.takeOver(f.Nodes[3].ID, f.Nodes[4].ID) }, `4 "" 0 0 0 true`},
		{"code, three down", "123456", func(f *fixture) { f.coded(); f.down(3); f.down(4); f.down(5) }, `4 "docs" 0 0 0 true`},
	} {
		f := healthyCluster(t, c.groups)
		disks = map[foci.BackendID]uint64{}
		for i := range f.Nodes {
			f.Nodes[i].Node.Machine, disks[f.backend(i).ID] = fmt.Sprint("m", i), uint64(100+i)
		}
		c.change(f)
		s := f.Safety(disks)
		machines := fmt.Sprint(s.Tolerance.Machines)
		if !s.Tolerance.MachinesKnown {
			machines = "unknown"
		}
		if got := fmt.Sprintf("%d %q %d %d %s %t", s.Access, s.Bucket, s.Tolerance.Disks, s.Tolerance.Nodes, machines, s.Reduced); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
