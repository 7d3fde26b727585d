package latency

import (
	"testing"
	"time"
)

// TestKeyedIsBounded: peers that never return do not take memory for ever.
func TestKeyedIsBounded(t *testing.T) {
	var k Keyed[int]
	for i := range MaxKeys + 10 {
		k.Observe(i, time.Millisecond)
	}
	k.Observe(0, time.Second)
	all := k.Counts()
	first := all[0]
	if len(all) != MaxKeys || first.Total() != 2 || first.Sum != time.Second+time.Millisecond {
		t.Errorf("%d keys, %+v", len(all), first)
	}
}

// TestAdd sums histograms.
func TestAdd(t *testing.T) {
	var a, b Histogram
	a.Observe(time.Millisecond)
	b.Observe(time.Millisecond)
	b.Observe(time.Hour)
	sum, other := a.Counts(), b.Counts()
	sum.Add(&other)
	if sum.Total() != 3 || sum.Buckets[2] != 2 || sum.Sum != time.Hour+2*time.Millisecond {
		t.Errorf("%+v", sum)
	}
}
