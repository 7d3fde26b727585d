package client

import (
	"testing"
	"time"
)

func TestReadAheadGrowsOnlyForDistantReplicas(t *testing.T) {
	const near, far = time.Millisecond, 50 * time.Millisecond
	for _, c := range []struct {
		rtts []time.Duration
		want int
	}{
		{nil, 2},
		{[]time.Duration{0, near, near}, 2},
		{[]time.Duration{near, far, near}, 2},
		{[]time.Duration{far, 0, far}, 3},
		{[]time.Duration{far}, 3},
	} {
		if got := widenReadAhead(2, c.rtts); got != c.want {
			t.Errorf("%v: %d parts, want %d", c.rtts, got, c.want)
		}
	}
}
