package layout

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
)

// placesFrom names node i's machine and zone after letter i of the given strings. A space stands for no report.
func placesFrom(l *Layout, machines, zones string) Places {
	ps := Places{}
	for i := range machines {
		if machines[i] != ' ' {
			ps[l.Nodes[i].ID] = Place{Machine: machines[i : i+1], Zone: zones[min(i, len(zones)):min(i+1, len(zones))]}
		}
	}
	return ps
}

func TestToleranceCountsPlaces(t *testing.T) {
	l := snapshot(t, inState(t, erasure.Coding))
	for _, c := range []struct {
		machines, zones string
		want            [3]int // want holds the tolerated failures of nodes, machines and zones.
	}{
		{"", "", [3]int{2, 2, 2}},
		{"aabbcc", "", [3]int{2, 1, 1}},
		{"aa    ", "", [3]int{2, 1, 1}},
		{"aaabcd", "", [3]int{2, 0, 0}},
		{"abcdef", "xxxyyy", [3]int{2, 2, 0}},
	} {
		got := l.BucketTolerance("named", Health{Places: placesFrom(l.Layout, c.machines, c.zones)}, nil)
		if [3]int{got.Nodes, got.Machines, got.Zones} != c.want || got.MachinesKnown != (c.machines != "") || got.ZonesKnown != (c.zones != "") {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestKeepersSpread(t *testing.T) {
	for _, c := range []struct {
		machines, zones string
		want            [2]int // want counts the pairs of keepers that share a machine, and the pairs that share a zone.
	}{
		{"aaabbc", "", [2]int{0, 0}},
		{"aaaabb", "", [2]int{1, 1}},
		{"aab   ", "", [2]int{1, 1}},
		{"abcdef", "xxxxyz", [2]int{0, 0}},
	} {
		l := inState(t, erasure.Coding).Clone()
		ps := placesFrom(l, c.machines, c.zones)
		l.SpreadFirstKeepers(ps)
		if machines, zones := ps.Crowding(l.KeeperIDs()); [2]int{machines, zones} != c.want || len(l.KeeperIDs()) != 3 {
			t.Errorf("%+v: %d pairs share a machine, and %d a zone", c, machines, zones)
		}
	}
}

func FuzzReservation(f *testing.F) {
	for _, dir := range []string{"", "/srv/my disk=1", "disk2/backend-x", "spread-="} {
		f.Add(dir)
	}
	f.Fuzz(func(t *testing.T, dir string) {
		ParseReservationDir(dir)
		old := &Backend{ID: foci.BackendID{1}, Weight: 7}
		b, err := Reserve(old, dir, 3)
		if r, ok := b.Reservation(); err == nil && (!ok || r.Old != old.ID || r.DataDir != dir || r.Target != 3 || r.Weight != 7) {
			t.Errorf("%+v is decoded as %+v", b, r)
		}
	})
}
