package segment

import (
	"slices"
	"testing"
)

func TestHorizonsAreJoined(t *testing.T) {
	for _, c := range []struct{ add, want []Horizon }{
		{[]Horizon{{10, 0}, {20, 0}, {15, 0}}, []Horizon{{20, 0}}},
		{[]Horizon{{10, 0}, {5, 3}}, []Horizon{{10, 0}}},
		{[]Horizon{{5, 3}, {10, 0}}, []Horizon{{10, 0}}},
		{[]Horizon{{10, 0}, {20, 3}, {15, 1}}, []Horizon{{10, 0}, {15, 1}, {20, 3}}},
		{[]Horizon{{10, 0}, {20, 3}, {30, 1}}, []Horizon{{10, 0}, {30, 1}}},
	} {
		var got []Horizon
		for _, h := range c.add {
			got = addHorizon(got, h)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%v became %v, want %v", c.add, got, c.want)
		}
	}
}

// TestHorizonsAreBounded: of too many, the ones that keep least become one that includes
// both.
func TestHorizonsAreBounded(t *testing.T) {
	var got []Horizon
	for i := range MaxHorizons + 2 {
		got = addHorizon(got, Horizon{Until: int64(10 + i), Keep: i})
	}
	if len(got) != MaxHorizons || got[0] != (Horizon{12, 0}) || got[1] != (Horizon{13, 3}) {
		t.Errorf("%v", got)
	}
}

// TestHorizonsAreKept with the manifest.
func TestHorizonsAreKept(t *testing.T) {
	fs, m := newLog(t, 4)
	must(t, m.MarkRemoving(1, Horizon{7, 0}))
	must(t, m.MarkRemoving(2, Horizon{9, 2}))
	must(t, m.MarkRemoving(3))
	c, err := Load(fs, dir, backend)
	must(t, err)
	want := []Horizon{{7, 0}, {9, 2}}
	if got := c.Horizons(); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	m, err = c.Manifest()
	must(t, err)
	must(t, m.Add(5, 100))
	if got := m.Horizons(); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
