package latency

import (
	"reflect"
	"testing"
	"time"
)

func TestBuckets(t *testing.T) {
	var h Histogram
	for _, d := range []time.Duration{0, 100 * time.Microsecond, 101 * time.Microsecond, time.Second, time.Minute, time.Hour} {
		h.Observe(d)
	}
	c := h.Counts()
	want := Counts{Buckets: Empty().Buckets, Sum: time.Hour + time.Minute + time.Second + 201*time.Microsecond}
	want.Buckets[0], want.Buckets[1], want.Buckets[8], want.Buckets[len(Bounds)] = 2, 1, 1, 2
	if !reflect.DeepEqual(c, want) || c.Total() != 6 {
		t.Errorf("%+v, want %+v", c, want)
	}
	if n := testing.AllocsPerRun(100, func() { h.Observe(Now()) }); n != 0 {
		t.Errorf("an observation allocates %v times", n)
	}
}
