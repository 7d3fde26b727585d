package mesh

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestClockOffset: pongs tell how far the peer's clock is from ours, until it
// cannot be reached any more.
func TestClockOffset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		often := func(c *Config) { c.Timing.PingEvery = 20 * time.Millisecond }
		for _, off := range []time.Duration{-70 * time.Second, 0, 48 * time.Hour} {
			nd := startNode(t, 1, often, func(c *Config) { c.Now = func() int64 { return time.Now().Add(off).UnixNano() } })
			cl := startClient(t, often)
			l := connect(t, cl, nd, true)
			o, known := l.ClockOffset()
			waitFor(t, "the clock is known", func() bool { o, known = l.ClockOffset(); return known })
			if d := (o.By - off).Abs(); d > o.Bound+time.Millisecond || o.Bound <= 0 || o.Bound > 2*time.Second {
				t.Errorf("a clock that is %v off is measured as %v", off, o)
			}
			if err := nd.Close(); err != nil {
				t.Fatal(err)
			}
			waitFor(t, "the clock is not known any more", func() bool { _, known := l.ClockOffset(); return !known })
		}
	})
}
