package link

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
)

// Config describes a link.
type Config struct {
	Node     foci.NodeID          // the peer's ID, used in error messages
	Channels [foci.NumClasses]int // channels per class, at least 1; the ping class has this many per route table
	Tables   path.Classes         // the route tables that each class prefers
	Linked   bool                 // when one channel is lost, all are closed
	Eager    bool                 // keep all channels of a member open
	Rand     func() float64       // returns a random number in 0..1 for the backoff; required
	Timing   Timing               // zero fields select the defaults
	Waiting  int                  // maximum number of requests per class that wait for a channel; 0 = 16384
	MaxMoves int                  // maximum number of times a request moves to another channel; 0 = 8
}

// Timing holds a link's timeouts and delays.
type Timing struct {
	BackoffMin time.Duration // default 100 ms
	BackoffMax time.Duration // default 10 s
	Steady     time.Duration // a channel lost sooner than this after opening counts as a failed dial; default 1 s
	Suspect    time.Duration // how long a peer is suspect before it is down; default 1 s
	// Patience is how long a request waits for a channel of its class while other channels are open.
	// It must exceed the time that a class needs to move away from a route table that has gone silent.
	// The default is 4 s.
	Patience time.Duration
	Return   time.Duration // how long a failed route table must be healthy before channels return to it; default path.DefaultReturn
	Quiet    int           // the peer counts as silent after this many beats in which a ping is unanswered and nothing arrives; default 12
}

// State is the state of the peer as observed by the link.
type State uint8

// These are the states of a peer.
const (
	Unknown State = iota // no dial has ended yet
	Up                   // a channel is open
	Suspect              // the last channel was lost, and the peer is dialled again
	Down                 // the peer is unreachable
	numStates
)

var stateNames = [numStates]string{"unknown", "up", "suspect", "down"}

// String returns the state's name as shown in output.
func (s State) String() string {
	if s >= numStates {
		return "invalid"
	}
	return stateNames[s]
}

// MarshalText encodes the state as its name, for JSON output.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText parses the output of MarshalText.
func (s *State) UnmarshalText(t []byte) error {
	for i, name := range stateNames {
		if string(t) == name {
			*s = State(i)
			return nil
		}
	}
	return foci.Errorf(foci.Invalid, "unknown link state %.20q", t)
}

// Slot identifies the position of one channel in a link.
type Slot struct {
	Class foci.Class
	Index int
}

// Conn identifies a channel. Zero means none, and numbers are never reused.
type Conn uint64

// Request is a request that needs a channel.
type Request struct {
	Ref   any // for the shell's use
	Class foci.Class
	Fixed bool          // Fixed means that the request must not be sent twice.
	Moves int           // Moves counts how often the request was moved from a lost channel.
	Since time.Duration // Since is when the request began to wait for a channel, or 0 if it is not waiting.
}

// Do is the kind of an effect.
type Do uint8

// These are the kinds of effects.
const (
	Dial   Do = iota // dial Addr for Slot, then call Opened or DialFailed with Attempt
	Close            // close Conn because of Err, and pass its unanswered requests to Move
	Send             // send Request
	Fail             // fail Request with Err
	Report           // report the peer's new State; Err is the cause
)

// Effect is an action for the shell. The effects of one event must be carried out in order.
type Effect struct {
	Do      Do
	Slot    Slot
	Attempt uint64
	Addr    route.Address
	Conn    Conn
	Request Request
	State   State
	Err     error
}

// Machine is one link. It is not safe for concurrent use.
type Machine struct {
	cfg Config
	t   Timing

	addrs   *path.Addresses
	slots   [foci.NumClasses][]slot
	retired []retired // channels that were replaced but are still open
	waiting [foci.NumClasses][]Request

	state           State
	until           time.Duration // when the Suspect state ends
	open            int           // channels that accept requests
	numWaiting      int           // number of queued requests, over all classes
	incarnation     foci.Incarnation
	attempts        uint64
	failures        int           // failed dials in a row
	lastErr         error         // lastErr is the error of the last lost channel or failed dial.
	silentBeats     int           // beats since a byte was last received from the peer
	unansweredBeats int           // how many of silentBeats had a ping outstanding
	beatAt          time.Duration // time of the last beat
	inbound         int           // channels that the peer has opened to this process
	member          bool          // the peer is a member, so its ping and state channels are kept open
	shares          bool          // a class uses several route tables together
	removed         bool
}

// New returns a link without addresses.
func New(cfg Config) *Machine {
	if cfg.MaxMoves == 0 {
		cfg.MaxMoves = 8
	}
	if cfg.Waiting == 0 {
		cfg.Waiting = 16384
	}
	m := &Machine{cfg: cfg, t: cfg.Timing, addrs: path.NewAddresses(cfg.Tables, cfg.Timing.Return)}
	for _, d := range []struct {
		v   *time.Duration
		def time.Duration
	}{
		{&m.t.BackoffMin, 100 * time.Millisecond},
		{&m.t.BackoffMax, 10 * time.Second},
		{&m.t.Steady, time.Second},
		{&m.t.Suspect, time.Second},
		{&m.t.Patience, 4 * time.Second},
	} {
		if *d.v == 0 {
			*d.v = d.def
		}
	}
	if m.t.Quiet == 0 {
		m.t.Quiet = 12
	}
	for c := range m.slots {
		widest := cfg.Tables.Widest(foci.Class(c))
		m.shares = m.shares || widest > 1
		m.slots[c] = make([]slot, max(cfg.Channels[c], widest))
	}
	return m
}

// Prefer replaces the route table preferences of each class. Prefer adds no slots, so the slots that [New] gave a class
// limit how many tables the class can use at once.
func (m *Machine) Prefer(tables path.Classes) {
	m.cfg.Tables = tables
	m.addrs.Prefer(tables)
}

// Tick runs the timers that are due.
func (m *Machine) Tick(out []Effect, now time.Duration) []Effect {
	if m.removed {
		return out
	}
	if m.state == Suspect && now >= m.until {
		out = m.down(out, now)
	}
	return m.dial(m.expire(out, now), now)
}

// NextWake returns when Tick must be called next. It returns false if no timer is set.
func (m *Machine) NextWake() (time.Duration, bool) {
	at, some := time.Duration(0), false
	by := func(t time.Duration) {
		if !some || t < at {
			at, some = t, true
		}
	}
	if m.removed {
		return 0, false
	}
	if m.state == Suspect {
		by(m.until)
	}
	for c := range m.waiting {
		if len(m.waiting[c]) > 0 && m.waitsExpire() {
			by(m.waiting[c][0].Since + m.t.Patience)
		}
	}
	if at, ok := m.nextDial(); ok {
		by(at)
	}
	return at, some
}

// Remove closes the link permanently.
func (m *Machine) Remove(out []Effect, why error) []Effect {
	if m.removed {
		return out
	}
	m.removed = true
	out = m.closeAll(out, why)
	return m.failAll(out, why)
}

// State returns the state of the peer as observed by the link.
func (m *Machine) State() State { return m.state }

// Failures is the number of consecutive failed dials.
func (m *Machine) Failures() int { return m.failures }

// LastErr is the error of the last lost channel or failed dial.
func (m *Machine) LastErr() error { return m.lastErr }

// Waiting is the number of requests that wait for a channel.
func (m *Machine) Waiting() int { return m.numWaiting }

// OneWay reports whether the peer has channels to this process, but this process
// cannot open one to the peer. LastErr says why.
func (m *Machine) OneWay() bool {
	return m.open == 0 && m.inbound > 0 && (m.failures > 0 || m.state == Down)
}

// unreachable returns the error for a request that cannot be sent.
func (m *Machine) unreachable(now time.Duration) error {
	at, _ := m.addrs.NextDial(0, true)
	return &foci.Error{
		Kind: foci.Unreachable, Where: "node " + m.cfg.Node.Short(), Msg: "no channel", Err: m.lastErr,
		RetryAfter: max(0, at-now),
	}
}

func (m *Machine) closedErr() error {
	return foci.Errorf(foci.Closed, "the link to node %s is closed", m.cfg.Node.Short())
}
