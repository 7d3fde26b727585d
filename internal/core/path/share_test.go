package path

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
)

// TestAlikeLanesTakeTurns: requests that come one at a time use both of two equal tables,
// and of two unequal ones the faster.
func TestAlikeLanesTakeTurns(t *testing.T) {
	for _, c := range []struct {
		name  string
		rates [2]float64
		want  [2]int
	}{
		{"nothing is known yet", [2]float64{0, 0}, [2]int{50, 50}},
		{"measured nearly alike", [2]float64{12.4e6, 11.9e6}, [2]int{50, 50}},
		{"one is twice as fast", [2]float64{6e6, 12e6}, [2]int{0, 100}},
	} {
		lanes := []Lane{{Table: foci.Table(0), Rate: c.rates[0]}, {Table: foci.Table(1), Rate: c.rates[1]}}
		var got [2]int
		for turn := range uint32(100) {
			got[Pick(lanes, make([]int, 2), turn)]++
		}
		if got != c.want {
			t.Errorf("%s: %v requests by each, want %v", c.name, got, c.want)
		}
	}
}

// TestMisleadingSamplesStarveNoTable keeps four requests in flight on two tables, after some throughput samples that do not
// show the tables' capacity. A table is sampled only while it has requests, so an underestimated table could stay idle until its samples expire.
func TestMisleadingSamplesStarveNoTable(t *testing.T) {
	type beat = [2]int64 // MB/s of each table; 0 means no sample
	equal, unequal := beat{12, 12}, beat{12, 1}
	for _, c := range []struct {
		name     string
		earlier  []beat
		capacity beat
		want     [2]int
	}{
		{"one low sample", []beat{{0, 2}, {12, 0}}, equal, [2]int{2, 2}},
		{"one low sample after the other table was measured", []beat{{12, 0}, {12, 0}, {12, 0}, {12, 2}}, equal, [2]int{2, 2}},
		{"many small requests", slices.Repeat([]beat{{6, 1}}, 8), equal, [2]int{2, 2}},
		{"a burst of buffered bytes", []beat{equal, equal, equal, {90, 12}}, equal, [2]int{2, 2}},
		{"a slow table", nil, unequal, [2]int{4, 0}},
		{"a burst on a slow table", []beat{unequal, unequal, unequal, {12, 11}}, unequal, [2]int{4, 0}},
	} {
		var classes Classes
		classes[foci.Recovery] = foci.Tables{{0, 1}}
		a := NewAddresses(classes, 0)
		a.Set([]route.Address{{Host: "a", Table: 0}, {Host: "b", Table: 1}}, false)
		const interval = 250 * time.Millisecond
		now := time.Second
		a.Pinging(0, true, now)
		a.Pinging(1, true, now)
		sample := func(b beat) {
			now += interval
			for table, rate := range b {
				if rate > 0 {
					a.Carried(foci.Table(table), rate*1e6/int64(time.Second/interval), interval, now)
				}
			}
		}
		for _, b := range c.earlier {
			sample(b)
		}
		var load [2]int
		for range 6 {
			load = [2]int{}
			for turn := range uint32(4) {
				load[Pick(a.Lanes(foci.Recovery, []foci.Table{0, 1}, now), load[:], turn)]++
			}
			sample(beat{c.capacity[0] * int64(min(load[0], 1)), c.capacity[1] * int64(min(load[1], 1))})
		}
		if load != c.want {
			t.Errorf("%s: the tables have %v requests, want %v", c.name, load, c.want)
		}
	}
}
