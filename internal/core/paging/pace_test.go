package paging

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
)

func TestPace(t *testing.T) {
	const fast, slow, shortest = 20 * time.Millisecond, 3 * time.Second, 500 * time.Millisecond
	for _, c := range []struct {
		name    string
		size    int
		fetches []time.Duration
		want    time.Duration
	}{
		{"no fetch yet", 0, nil, shortest},
		{"fast link", foci.MaxPayload, []time.Duration{fast, fast}, shortest},
		{"slow link", foci.MaxPayload, []time.Duration{slow}, slow / 2},
		{"very slow link", foci.MaxPayload, []time.Duration{time.Minute}, 2 * time.Second},
		{"one slow replica of three", foci.MaxPayload, []time.Duration{slow, fast, fast, slow, fast, fast, slow}, shortest},
		{"the overload has ended", foci.MaxPayload, []time.Duration{slow, slow, slow, slow, slow, slow, slow, fast, fast, fast, fast}, shortest},
		{"small bodies do not count", 1 << 10, []time.Duration{slow, slow}, shortest},
	} {
		var p Pace
		for _, took := range c.fetches {
			p.Observe(0, c.size, took)
		}
		if got := p.Hedge(0, time.Minute); got != c.want {
			t.Errorf("%s: the hedging delay is %v, want %v", c.name, got, c.want)
		}
	}
}
