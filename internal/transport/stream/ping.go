package stream

import (
	"encoding/binary"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/transport/frame"
)

// pingStats holds the results of a channel's pings.
type pingStats struct {
	pendingSince atomic.Int64 // send time of the oldest unanswered ping, in ns since the channel opened; 0 if none
	clock        atomic.Int64 // the local wall clock at the latest ping
	rtt          atomic.Int64 // ns, smoothed
	sent         atomic.Int64
	late         atomic.Int64 // pings still unanswered when the next was sent
	slow         atomic.Int64 // pings answered late enough to indicate packet loss
	minRTT       atomic.Int64 // minimum round trip in ns; 0 before the first pong
	trips        roundTrips
}

// retransmitDelay is the minimum delay that a TCP retransmission adds to a round trip.
const retransmitDelay = 190 * time.Millisecond

// Ping sends a ping.
func (c *Client) Ping() {
	now := max(int64(time.Since(c.openedAt)), 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	c.pingStats.sent.Add(1)
	c.pingStats.clock.Store(c.cfg.Host.Now())
	if !c.pingStats.pendingSince.CompareAndSwap(0, now) {
		c.pingStats.late.Add(1)
	}
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], uint64(now))
	c.control(frame.Header{Type: frame.Ping}, b[:])
}

// Pinging reports whether a ping is still waiting for its pong.
func (c *Client) Pinging() bool { return c.pingStats.pendingSince.Load() != 0 }

// Pings returns the results of the pings so far.
func (c *Client) Pings() path.Pings {
	return path.Pings{RTT: time.Duration(c.pingStats.rtt.Load()), Sent: c.pingStats.sent.Load(), Late: c.pingStats.late.Load(), Slow: c.pingStats.slow.Load()}
}

// onPong handles a pong. Unsolicited pongs are ignored.
func (c *Client) onPong(contents []byte) {
	echoed, clock, known := splitPong(contents)
	if len(echoed) != 8 || c.pingStats.pendingSince.Swap(0) == 0 {
		return
	}
	rtt := time.Since(c.openedAt) - time.Duration(binary.LittleEndian.Uint64(echoed))
	if rtt < 0 {
		return
	}
	rtt = max(rtt, time.Microsecond) // A coarse or simulated clock can measure 0, which would mean "unknown".
	c.pingStats.trips.add(rtt)
	if c.cfg.Trips != nil {
		c.cfg.Trips.Observe(Path{c.Peer.Node, c.Peer.Table}, rtt)
	}
	minRTT := time.Duration(c.pingStats.minRTT.Load())
	if minRTT == 0 || rtt < minRTT {
		c.pingStats.minRTT.Store(int64(rtt))
	} else if rtt-minRTT >= retransmitDelay {
		c.pingStats.slow.Add(1)
	}
	old := time.Duration(c.pingStats.rtt.Load())
	if old == 0 {
		old = rtt
	}
	smooth := old + (rtt-old)/8
	c.pingStats.rtt.Store(int64(smooth))
	var reading *ClockReading
	if known {
		reading = measure(clock, c.pingStats.clock.Load(), c.cfg.Host.Now(), rtt)
	}
	c.owner.Pinged(smooth, reading)
}

// answerPing queues the pong for a ping and returns its length; c.mu is held.
func (c *conn) answerPing(contents []byte) (int64, error) {
	if int64(len(c.out)) > c.cfg.ChannelBytes {
		return 0, foci.Errorf(foci.Protocol, "the peer sends pings but does not read the responses")
	}
	pong := c.withClock(contents)
	c.control(frame.Header{Type: frame.Pong}, pong)
	return int64(frame.HeaderSize + len(pong)), nil
}

// withClock returns the payload of a pong: the ping's payload and the local clock.
func (c *conn) withClock(ping []byte) []byte {
	pong := make([]byte, 0, frame.MaxPing+frame.PongClock)
	return binary.LittleEndian.AppendUint64(append(pong, ping...), uint64(c.cfg.Host.Now()))
}

// ClockReading is the reading of the peer's clock in one pong.
type ClockReading struct {
	version.Offset
	At time.Time
}

// splitPong splits a pong's payload into the echoed ping and the peer's clock. The pings that this
// process sends are 8 bytes long.
func splitPong(contents []byte) (ping []byte, clock int64, known bool) {
	if len(contents) != 8+frame.PongClock {
		return contents, 0, false
	}
	return contents[:8], int64(binary.LittleEndian.Uint64(contents[8:])), true
}

// measure estimates the peer's clock offset from the clock value in a pong. pingTime and
// pongTime are the local clock when the ping was sent and when the pong arrived. The peer read
// its clock at some point in the round trip, so the error bound is rtt/2. If the local clock
// was stepped in between, the bound grows by the step.
func measure(clock, pingTime, pongTime int64, rtt time.Duration) *ClockReading {
	bound := rtt / 2
	by := saturated(clock, pongTime-int64(bound))
	bound += min(saturated(pongTime-pingTime, int64(rtt)).Abs(), math.MaxInt64-bound)
	return &ClockReading{version.Offset{By: by, Bound: bound}, time.Now()}
}

// saturated returns a - b, clamped to the range of a Duration. It never returns
// math.MinInt64, which cannot be negated.
func saturated(a, b int64) time.Duration {
	d := a - b
	switch {
	case a >= 0 && b < 0 && d < 0:
		return math.MaxInt64
	case a < 0 && b >= 0 && d >= 0, d == math.MinInt64:
		return -math.MaxInt64
	}
	return time.Duration(d)
}

// roundTrips holds a channel's latest ping times in microseconds. It takes 260 bytes, and covers
// about a minute at one ping a second.
type roundTrips struct {
	count atomic.Uint32 // number of samples since the channel was opened
	ring  [64]atomic.Uint32
}

// add records a sample. Only the channel's reader goroutine calls it.
func (r *roundTrips) add(d time.Duration) {
	n := r.count.Load()
	r.ring[n%uint32(len(r.ring))].Store(uint32(min(max(d.Microseconds(), 1), 1<<32-1)))
	r.count.Store(n + 1)
}

// quantiles returns the median and 99th percentile of the samples, or zeros if
// there are none. With so few samples, p99 is the maximum.
func (r *roundTrips) quantiles() (p50, p99 time.Duration) {
	n := int(min(r.count.Load(), uint32(len(r.ring))))
	if n == 0 {
		return 0, 0
	}
	all := make([]uint32, n)
	for i := range all {
		all[i] = r.ring[i].Load()
	}
	slices.Sort(all)
	at := func(percent int) time.Duration {
		return time.Duration(all[min(n-1, n*percent/100)]) * time.Microsecond
	}
	return at(50), at(99)
}
