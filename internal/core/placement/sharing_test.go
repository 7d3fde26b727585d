package placement

import (
	"slices"
	"testing"
)

func TestFillSharingSpreadsTheLostSlots(t *testing.T) {
	c := &Cluster{
		Disks:  []Disk{{Size: 1}, {Size: 1}, {Size: 1, IsDown: true}},
		Ranges: []Range{{From: 0, Owners: []int{0, NoDisk, 1}}, {From: 1 << 63, Owners: []int{NoDisk, NoDisk, 0}}},
	}
	filled, err := c.FillSharing()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range filled.Ranges {
		old := c.Ranges[r.From>>63].Owners
		for g, owner := range r.Owners {
			if owner != old[g] && old[g] != NoDisk || owner != 0 && owner != 1 {
				t.Errorf("the owners %v have become %v", old, r.Owners)
			}
		}
		if !slices.Contains(r.Owners, 1) || r.Owners[0] == r.Owners[1] {
			t.Errorf("the first groups share a disk in %v", r.Owners)
		}
	}
}
