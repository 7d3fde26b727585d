package index

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// TestWatermarks compares watermarks with one watermark for each of a few prefixes.
func TestWatermarks(t *testing.T) {
	prefixes := []uint64{0, 1, 2, 3, 4, 5, math.MaxUint64 - 1, math.MaxUint64}
	rapid.Check(t, func(t *rapid.T) {
		var f Watermarks
		want := make([]record.Watermark, len(prefixes))
		for range rapid.IntRange(1, 12).Draw(t, "raises") {
			a := rapid.IntRange(0, len(prefixes)-1).Draw(t, "from")
			b := rapid.IntRange(a, len(prefixes)-1).Draw(t, "to")
			v := foci.Version{Time: int64(rapid.IntRange(1, 4).Draw(t, "version")), Nonce: 1}
			f = f.Raise(prefixes[a], prefixes[b], v)
			most := slices.MaxFunc(want[a:b+1], func(a, b record.Watermark) int { return cmp.Compare(a.Drops, b.Drops) }).Drops
			for i := a; i <= b; i++ {
				want[i] = record.Watermark{Version: want[i].Version, Drops: most}.Raise(v)
			}
			again, err := parseWatermarks(f.append(nil))
			if err != nil {
				t.Fatal(err)
			}
			for i, p := range prefixes {
				if f.Of(p) != want[i] || again.Of(p) != want[i] {
					t.Fatalf("watermark of %d is %v, want %v: %v", p, f.Of(p), want[i], f)
				}
			}
			checkBelow(t, f, prefixes[a], prefixes[b])
			for i := 1; i < len(f); i++ {
				if f[i-1].To >= f[i].From || f[i].From > f[i].To {
					t.Fatalf("ranges overlap or are out of order: %v", f)
				}
			}
		}
	})
}

// checkBelow compares what is below some version, and the newest one, with each watermark.
func checkBelow(t *rapid.T, f Watermarks, from, to uint64) {
	ranges := []ring.TokenRange{{First: from, Last: to}}
	newest := f.Newest(ranges)
	for at := range int64(6) {
		v := foci.Version{Time: at, Nonce: uint64(min(at, 1))}
		below := f.Below(ranges, v)
		for _, p := range []uint64{0, 1, 2, 3, 4, 5, math.MaxUint64 - 1, math.MaxUint64} {
			own := f.Of(p).Version
			want := from <= p && p <= to && own.Less(v)
			if got := slices.ContainsFunc(below, func(a ring.TokenRange) bool { return a.First <= p && p <= a.Last }); got != want {
				t.Fatalf("%d is below %v: %t, want %t: %v", p, v, got, want, f)
			}
			if from <= p && p <= to && newest.Less(own) {
				t.Fatalf("the newest is %v, that of %d is %v", newest, p, own)
			}
		}
	}
}

// TestWatermarksBecomeOne: what has moved in small pieces is one range again once something
// newer is destroyed.
func TestWatermarksBecomeOne(t *testing.T) {
	var f Watermarks
	for i := range uint64(100) {
		f = f.Raise(10*i, 10*i+5, foci.Version{Time: int64(i + 1)})
	}
	f = f.Raise(7, 7, foci.Version{Time: 1}).Raise(0, math.MaxUint64, foci.Version{Time: 200})
	if len(f) != 1 {
		t.Errorf("%d ranges, want one", len(f))
	}
}
