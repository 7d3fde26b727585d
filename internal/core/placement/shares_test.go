package placement

import (
	"math"
	"testing"
)

// TestSecondReplicaOfMachineFitsItsZone places five replicas on four machines in three zones. One machine must hold two
// replicas, and only machine 1 can do so without giving a zone three.
func TestSecondReplicaOfMachineFitsItsZone(t *testing.T) {
	c := &Cluster{
		Groups: make([]Group, 5), Sets: []Set{{Groups: []int{0, 1, 2, 3, 4}, Data: 1}},
		Ranges: []Range{{Owners: []int{0, 1, 2, 3, 4}}},
	}
	for d, machine := range []int{0, 1, 3, 3, 2, 1} {
		size := []float64{3, 2, 1.5, 2, 2, 1.5}[d]
		c.Disks = append(c.Disks, Disk{Zone: machine % 3, Machine: machine, Node: machine, Size: size * 1e12, Room: math.Inf(1)})
	}
	final, _, err := c.Settle()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range final.Ranges {
		var inZone [3]int
		for _, d := range r.Owners {
			inZone[c.Disks[d].Zone]++
		}
		if inZone != [3]int{2, 2, 1} {
			t.Errorf("the zones hold %d replicas of token %x, want [2 2 1]", inZone, r.From)
		}
	}
}
