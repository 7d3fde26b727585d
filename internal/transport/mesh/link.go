package mesh

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/stream"
)

// A channel with this many requests or bytes in flight is busy, and the link
// opens another channel of the class. Lighter load stays on few channels so
// that small writes coalesce.
const (
	busyRequests = 64
	busyBytes    = 256 << 10
)

// isBusy reports whether a channel of a class is busy. One bulk request suffices, because a download's size is unknown
// when its request is sent, and a single core decrypts all responses of a channel.
func isBusy(class foci.Class, ch *stream.Client) bool {
	requests, bytes := ch.Load()
	return requests >= busyRequests || bytes >= busyBytes || class == foci.Bulk && requests > 0
}

// Peer describes a node to connect to.
type Peer struct {
	Node  foci.NodeID
	Addrs []route.Address // tried in turn
	// Eager opens the ping and state channels immediately and keeps them open, as
	// members do. Otherwise each channel is opened on first use.
	Eager bool
}

// Link is the set of channels from this process to one peer. A state machine
// decides what to dial, close and send, and the methods in effects.go execute
// its decisions.
type Link struct {
	mesh  *Mesh
	node  foci.NodeID
	quota stream.Quota
	rtt   atomic.Int64
	clock atomic.Pointer[stream.ClockReading]
	state atomic.Uint32
	moved atomic.Int64                                      // requests that were sent again
	open  [foci.NumClasses]atomic.Pointer[[]*stream.Client] // channels that accept requests, in slot order
	lanes [foci.NumClasses]atomic.Pointer[[]path.Lane]      // route tables used in parallel; nil if only one
	turn  atomic.Uint32                                     // rotates among equally good route tables
	kick  chan struct{}                                     // signals a deadline earlier than wakeAt
	ended chan struct{}

	mu       sync.Mutex // guards the fields below
	machine  *link.Machine
	channels map[link.Conn]*stream.Client
	peer     Identity // from the latest handshake
	lastAt   time.Time
	closes   map[link.Slot]closeRecord // each slot's most recent close
	wakeAt   time.Duration             // when runTimers next wakes
	events   []PeerEvent               // not yet reported to OnPeer
	removed  bool

	located    chan struct{}                // located is closed and replaced when the peer gets a new location.
	guessFirst map[foci.Table]time.Duration // guessFirst says, per route table, until when a known IP address is dialed before the advertised one.
}

func newLink(m *Mesh, p Peer) *Link {
	l := &Link{
		mesh: m, node: p.Node, kick: make(chan struct{}, 1), ended: make(chan struct{}),
		channels: map[link.Conn]*stream.Client{}, closes: map[link.Slot]closeRecord{}, wakeAt: math.MaxInt64,
		located: make(chan struct{}), guessFirst: map[foci.Table]time.Duration{},
	}
	var queues [foci.NumClasses]int64
	for c := range queues {
		queues[c] = m.cfg.Classes[c].QueueBytes
	}
	l.quota.Init(p.Node, &m.sent, m.cfg.Limits.LinkRequests, m.cfg.Limits.LinkBytes, queues)
	t := &m.cfg.Timing
	lc := link.Config{
		Node: p.Node, Channels: m.cfg.Channels, Linked: m.cfg.Links == Linked, Eager: m.cfg.Eager, Rand: rand.Float64,
		Waiting: int(m.cfg.Limits.LinkRequests),
		Timing:  link.Timing{BackoffMin: t.BackoffMin, BackoffMax: t.BackoffMax, Quiet: t.PingMisses * beatsPerPing, Return: t.Return},
	}
	lc.Tables = m.prefers
	l.machine = link.New(lc)
	return l
}

// Node returns the peer's node ID.
func (l *Link) Node() foci.NodeID { return l.node }

// Peer returns the identity that the peer sent in its latest welcome.
func (l *Link) Peer() Identity {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peer
}

// TableOf returns the route table of one of the peer's addresses, or false if
// the address is unknown.
func (l *Link) TableOf(at route.Address) (foci.Table, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.machine.Addrs() {
		if a.HostPort() == at.HostPort() {
			return a.Table, true
		}
	}
	return 0, false
}

// LastErr returns why the last channel to the peer was lost or could not be opened;
// nil if neither has happened.
func (l *Link) LastErr() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.machine.LastErr()
}

// State returns the state of the peer.
func (l *Link) State() PeerState { return PeerState(l.state.Load()) }

// Up reports whether a channel to the peer is open.
func (l *Link) Up() bool { return l.State() == link.Up }

// Load returns the bytes in flight to the peer, plus 4 KiB for each request. Ping and state
// requests are not counted.
func (l *Link) Load() int64 {
	n, bytes := l.quota.Flow()
	return cost(int32(min(n, 1<<30)), bytes)
}

// RTT returns the smoothed ping round-trip time on the route table that class
// reg uses. It is 0 until the first pong.
func (l *Link) RTT() time.Duration { return time.Duration(l.rtt.Load()) }

// Send queues a request. If a channel is still being opened, the request waits for that channel. Send
// may instead reject the request immediately, without calling Done. The error is Busy if a limit is
// reached, Unreachable if there is no channel and the last dial failed, Closed if the link was
// removed, and TooLarge or Invalid for a bad request.
func (l *Link) Send(q *Request) error {
	compressed := q.Class < foci.NumClasses && l.mesh.cfg.Classes[q.Class].Compress != NotCompressed
	if ok, err := q.Begin(&l.quota, compressed); !ok {
		return err
	}
	return q.Begun(l.dispatch(q))
}

// Call sends a request and waits for its reply; see [stream.Call].
func (l *Link) Call(ctx context.Context, class foci.Class, method wire.Method, header, body []byte) (*Reply, error) {
	return stream.Call(ctx, l, class, method, header, body)
}

// dispatch sends a request on a channel, or queues it until a channel is open.
func (l *Link) dispatch(q *Request) error {
	for {
		if ch := l.pick(q.Class, q.Avoid); ch != nil {
			err := ch.Send(q)
			switch {
			case err == nil:
				return nil
			case err == stream.ErrGone:
				l.markClosing(ch)
			case foci.KindOf(err) == foci.Busy && moved(q):
				return l.requeue(q) // Link.Send has already accepted q, so q waits instead of failing
			default:
				return err
			}
		}
		if waits, err := l.submit(q); waits || err != nil {
			return err
		}
	}
}

// submit asks the state machine for a channel on which to send q.
func (l *Link) submit(q *Request) (waits bool, err error) {
	l.mu.Lock()
	out, waits, err := l.machine.Submit(nil, l.now(), l.machineRequest(q))
	if foci.KindOf(err) == foci.Busy { // canceled requests may fill the queue
		l.machine.Forget(func(ref any) bool { return ref.(*Request).Finished() })
		out, waits, err = l.machine.Submit(out, l.now(), l.machineRequest(q))
	}
	l.record(out, l.peer)
	l.mu.Unlock()
	l.execute(out)
	return waits, err
}

// requeue queues a request from a lost channel if no other channel has room for it.
func (l *Link) requeue(q *Request) error {
	l.mu.Lock()
	out, _, err := l.machine.Requeue(nil, l.now(), l.machineRequest(q))
	l.record(out, l.peer)
	l.mu.Unlock()
	l.execute(out)
	return err
}

// machineRequest converts a request to the type that the state machine uses.
func (l *Link) machineRequest(q *Request) link.Request {
	since, moves := q.Waiting()
	return link.Request{Ref: q, Class: q.Class, Fixed: q.NoReplay, Moves: moves, Since: since}
}

// moved reports whether a request was moved from a lost channel.
func moved(q *Request) bool {
	_, moves := q.Waiting()
	return moves > 0
}

// markClosing stops the use of a channel that is closing.
func (l *Link) markClosing(ch *stream.Client) {
	l.mu.Lock()
	l.machine.Doomed(ch.ID)
	l.publish()
	l.mu.Unlock()
}

// pick returns the channel for the next request: the first channel that is not busy, or else the least loaded. It
// returns the channel given in the avoid argument only if no other channel is open. If it has to return a busy channel
// or the channel to avoid, it also starts opening another channel, if the class has a free slot.
func (l *Link) pick(class foci.Class, avoid link.Conn) *stream.Client {
	list := l.open[class].Load()
	if list == nil || len(*list) == 0 {
		return nil
	}
	if lanes := l.lanes[class].Load(); lanes != nil {
		if ch := l.pickShared(class, *lanes, *list, avoid); ch != nil {
			return ch
		}
	}
	var best *stream.Client
	for _, ch := range *list {
		if ch.ID == avoid {
			continue
		}
		if !isBusy(class, ch) {
			return ch
		}
		if best == nil || cost(ch.Load()) < cost(best.Load()) {
			best = ch
		}
	}
	if len(*list) < l.mesh.cfg.Channels[class] {
		l.addChannel(class)
	}
	if best == nil {
		return (*list)[0]
	}
	return best
}

func cost(requests int32, bytes int64) int64 { return int64(requests)<<12 + bytes }

// addChannel opens one more channel of a class, unless one is being opened.
func (l *Link) addChannel(class foci.Class) {
	l.step(func(out []link.Effect, now time.Duration) []link.Effect { return l.machine.Widen(out, now, class) })
}

// ClockOffset returns the offset of the peer's clock from the local clock, as measured by the last
// pong. The offset is unknown if the peer is unreachable.
func (l *Link) ClockOffset() (o version.Offset, known bool) {
	c := l.clock.Load()
	t := &l.mesh.cfg.Timing
	if c == nil || !l.Up() || time.Since(c.At) > t.PingEvery*time.Duration(t.PingMisses+1) {
		return o, false
	}
	return c.Offset, true
}
