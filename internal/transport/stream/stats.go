package stream

import (
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// counters holds a channel's statistics since it was opened.
type counters struct {
	sent        atomic.Int64 // requests, or replies, given to the writer
	answered    atomic.Int64 // replies to a waiting request
	served      atomic.Int64 // requests received
	unsolicited atomic.Int64 // replies that no request was waiting for
	moved       atomic.Int64 // requests resent on another channel after this one was lost
	bytesIn     atomic.Int64
	bytesOut    atomic.Int64
	longOut     atomic.Int64 // the part of bytesOut that belongs to long messages
}

// Stats is the state of one channel slot.
type Stats struct {
	Class    foci.Class         `json:"class"`
	Index    int                `json:"n"`
	State    string             `json:"state"`           // open, draining, dialing, wanted, idle
	Peer     handshake.Identity `json:"peer"`            // includes the peer's address and route table
	Local    string             `json:"local,omitempty"` // our own address
	Age      time.Duration      `json:"age_ns"`
	RTT      time.Duration      `json:"rtt_ns"`     // smoothed; the RTT fields are set on the dialling side only
	RTTp50   time.Duration      `json:"rtt_p50_ns"` // median of the last 64 pings
	RTTp99   time.Duration      `json:"rtt_p99_ns"`
	Queued   int                `json:"queued"`       // messages not yet written
	QueuedB  int64              `json:"queued_bytes"` // bytes of the queued messages
	InFlight int                `json:"in_flight"`    // requests whose reply is not complete
	Bytes    int64              `json:"in_flight_bytes"`
	Sent     int64              `json:"sent"`
	Answered int64              `json:"answered"`
	Served   int64              `json:"served"`
	Unasked  int64              `json:"unasked"`
	Moved    int64              `json:"moved"` // requests resent on another channel after this one was lost
	BytesIn  int64              `json:"bytes_in"`
	BytesOut int64              `json:"bytes_out"`

	LastClose string    `json:"last_close,omitempty"` // why the slot's last channel was lost or could not be opened
	LastAt    time.Time `json:"last_at,omitzero"`
}

// Stats returns a snapshot of the statistics that both sides of a channel keep.
func (c *conn) Stats() Stats {
	c.mu.Lock()
	queued, bytes, state := c.outN, int64(len(c.out)), "open"
	if c.draining {
		state = "draining"
	}
	queued += c.sendq.short.len() + c.sendq.long.len()
	inFlight := int64(0)
	c.streams.each(func(s *stream) { inFlight += s.size() })
	c.mu.Unlock()
	n := &c.count
	return Stats{
		Class: c.Class, Index: c.Index, State: state, Peer: c.Peer, Local: c.local,
		Age:    time.Since(c.openedAt),
		Queued: queued, QueuedB: bytes + c.uncopiedBytes.Load(), InFlight: int(c.load.Load()), Bytes: inFlight,
		Sent: n.sent.Load(), Answered: n.answered.Load(), Served: n.served.Load(), Unasked: n.unsolicited.Load(),
		Moved:   n.moved.Load(),
		BytesIn: n.bytesIn.Load(), BytesOut: n.bytesOut.Load(),
	}
}

// Stats returns a snapshot of the channel's statistics.
func (c *Client) Stats() Stats {
	s := c.conn.Stats()
	s.RTT = time.Duration(c.pingStats.rtt.Load())
	s.RTTp50, s.RTTp99 = c.pingStats.trips.quantiles()
	return s
}

// size returns the number of bytes counted for the stream's request on this side of the channel.
func (s *stream) size() int64 {
	switch {
	case s.req != nil:
		return s.req.size
	case s.in != nil:
		return s.in.size
	}
	return 0
}

// topHolders is how many principals Stats lists for each limit.
const topHolders = 5

// ShareStats reports the usage of one limit and its largest users.
type ShareStats struct {
	Used  int64        `json:"used"`
	Limit int64        `json:"limit"`
	Top   []share.Held `json:"top,omitempty"`
}

func shareStats(p *share.Pool) ShareStats {
	return ShareStats{Used: p.Used(), Limit: p.Limit(), Top: p.Top(topHolders)}
}

// SharesStats reports the usage of the limits that are divided among peers.
type SharesStats struct {
	Conns    ShareStats `json:"connections"`
	Requests ShareStats `json:"requests"`
	Bytes    ShareStats `json:"bytes"`       // memory held by requests being served
	Replies  ShareStats `json:"reply_bytes"` // memory held by replies

	Relays     ShareStats `json:"relays"`      // requests that are relayed for others
	RelayBytes ShareStats `json:"relay_bytes"` // memory reserved for relayed requests
}

// Each calls f for each limit with its name.
func (s *SharesStats) Each(f func(limit string, is *ShareStats)) {
	f("connections", &s.Conns)
	f("requests", &s.Requests)
	f("bytes", &s.Bytes)
	f("reply_bytes", &s.Replies)
	f("relays", &s.Relays)
	f("relay_bytes", &s.RelayBytes)
}

// Stats returns a snapshot of the usage of each limit.
func (s *Shares) Stats() SharesStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return SharesStats{
		Conns: shareStats(s.conns), Requests: shareStats(s.requests), Bytes: shareStats(s.bytes), Replies: shareStats(s.replies),
		Relays: shareStats(s.relays), RelayBytes: shareStats(s.relayed),
	}
}

// RelayStats counts the requests that a process has relayed for other processes.
type RelayStats struct {
	Now    int64 `json:"now"`        // requests being relayed
	Held   int64 `json:"held_bytes"` // memory reserved for those requests
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
	Bytes  int64 `json:"bytes"` // bytes of relayed requests and replies
}

// RelayStats returns a snapshot of the relay counters.
func (s *Shares) RelayStats() RelayStats {
	now := s.Stats()
	return RelayStats{
		Now: now.Relays.Used, Held: now.RelayBytes.Used,
		Done: s.relaysDone.Load(), Failed: s.relaysFailed.Load(), Bytes: s.relayedBytes.Load(),
	}
}

// Parts returns the largest number of shares that the request and reply limits
// are divided into.
func (s *Shares) Parts() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.requests.Parts(), s.bytes.Parts(), s.replies.Parts())
}

// Served records the count and latency of the peer requests that a process has
// answered. Histograms are allocated lazily, because most are never used.
type Served struct {
	by [foci.NumClasses][maxMethods][done + 1]atomic.Pointer[latency.Histogram]
}

// maxMethods is greater than every method number. A peer may send any number,
// so unknown methods are counted as method 0.
const maxMethods = 64

// result is how a request was answered: the kind of its error, or done.
type result uint8

const done = result(foci.NumKinds)

func failedWith(k foci.Kind) result {
	if k >= foci.NumKinds {
		k = foci.Internal
	}
	return result(k)
}

// count counts the reply to a request that came over a channel.
func (in *Incoming) count(how result) {
	if in.ch == nil || in.ch.cfg.Served == nil {
		return
	}
	m := in.Method
	if m >= maxMethods || m.Row() == nil {
		m = 0
	}
	cell := &in.ch.cfg.Served.by[in.Class][m][how]
	h := cell.Load()
	if h == nil {
		cell.CompareAndSwap(nil, new(latency.Histogram))
		h = cell.Load()
	}
	h.Observe(latency.Now() - in.began)
}

// ServedStats describes the requests that have the same method, class and result. Latency is measured
// from the first frame of a request until its reply is ready to be sent.
type ServedStats struct {
	Class  foci.Class     `json:"class"`
	Method string         `json:"method"` // "unknown" for every method that this process does not know
	Result string         `json:"result"` // done, or the kind of the error
	Took   latency.Counts `json:"took"`
}

// Stats returns a snapshot of the statistics of the served requests.
func (s *Served) Stats() (all []ServedStats) {
	for class := range s.by {
		for m := range s.by[class] {
			for how := range s.by[class][m] {
				h := s.by[class][m][how].Load()
				if h == nil {
					continue
				}
				one := ServedStats{Class: foci.Class(class), Method: "unknown", Result: "done", Took: h.Counts()}
				if m > 0 {
					one.Method = wire.Method(m).String()
				}
				if result(how) != done {
					one.Result = foci.Kind(how).String()
				}
				all = append(all, one)
			}
		}
	}
	return all
}
