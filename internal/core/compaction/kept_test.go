package compaction

import "testing"

func TestReclaimableLeavesOutWhatCompactionKeeps(t *testing.T) {
	c, space := Chooser{Least: 40}, Space{Free: 100}
	fresh, dense := Segment{Number: 1, Bytes: 1000, Live: 200}, Segment{Number: 2, Bytes: 1000, Live: 960}
	history, large := Segment{Number: 3, Bytes: 1000, Live: 200}, Segment{Number: 4, Bytes: 1000, Live: 200}
	unreadable := Segment{Number: 5, Bytes: 1000}
	if c.Examined(0, history, 900, 0, space) || c.Examined(0, large, 200, 0, space) {
		t.Fatal("a segment was not skipped")
	}
	c.Exclude(unreadable.Number, "a read failed")
	for s, want := range map[Segment]uint64{fresh: 800, dense: 0, history: 100, large: 800, unreadable: 0} {
		if got := c.Kept().Reclaimable(s); got != want {
			t.Errorf("%+v: %d bytes are reclaimable, want %d", s, got, want)
		}
	}
}
