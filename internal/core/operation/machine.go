package operation

import (
	"errors"
	"iter"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Config holds a machine's limits, defaults and callbacks.
type Config struct {
	Txn txn.Config // configures how requests are routed to replicas and resent
	// Linger is how long replica requests continue after the caller has its result, so that a slow
	// replica also gets the record. A request whose body is making progress gets up to 15 times as
	// long. After that, a hint is stored for the replica. The default is 2 s.
	Linger time.Duration
	// WhyDown returns the reason why no channel to a node is open. It returns nil if a channel is
	// open or the reason is unknown. WhyDown is called under the shell's lock, and the field may be
	// nil.
	WhyDown func(node foci.NodeID) error
	// Channel returns the channel of an attempt. The machine needs it if the attempt had to wait for a channel, because
	// the shell has then not called Sent. It returns 0 if the attempt has no channel. Channel is called under the
	// shell's lock, and the field may be nil.
	Channel func(a *Attempt) txn.Channel
	// Ended is called with the outcome of each request, under the shell's lock. It may
	// be nil.
	Ended func(asked codec.Message, o txn.Outcome)
}

const (
	// DefaultLinger is the default of [Config.Linger].
	DefaultLinger = 2 * time.Second
	// maxLingerFactor limits, in multiples of Linger, how long a request that is making progress
	// continues. Falling back to a hint would make another replica send the body again, adding
	// to the load that slowed the request.
	maxLingerFactor = 15
	// HintPatience is the timeout of a request that stores a hint.
	HintPatience = 2 * time.Second
)

// Action is the kind of an effect.
type Action uint8

// These are the kinds of effects. The package comment describes them.
const (
	Send Action = iota + 1
	Cancel
	Answer
	Idle
	NeedLayout
)

// Effect is an action for the shell to carry out.
type Effect struct {
	Do      Action
	Op      *Operation    // Op is set for Answer, Idle and NeedLayout.
	Attempt *Attempt      // Attempt is set for Send and Cancel.
	Epoch   foci.Epoch    // Epoch is set for NeedLayout.
	Until   time.Duration // Until is when a NeedLayout effect stops waiting for the layout.
	Ref     any           // for the shell's use
}

// Machine runs the operations of one process. It is not safe for concurrent use.
// Methods that take a slice of effects append to it and return it.
type Machine struct {
	cfg       Config
	txns      *txn.Machine
	now       time.Duration
	closing   bool // Closing was called, so progress does not extend the linger time
	closed    bool
	lingering int // lingering counts the operations that have returned their result but are not idle.
	wakes     wakes
	long      watch
	work      []txn.Effect // effects of the transaction machine; work[next:] is unhandled
	next      int
	out       []Effect // out collects the effects of the current event.
}

// New returns a machine. Every peer is down until PeerUp.
func New(cfg Config) *Machine {
	if cfg.Linger == 0 {
		cfg.Linger = DefaultLinger
	}
	if cfg.Txn.Stall <= 0 {
		cfg.Txn.Stall = txn.DefaultStall
	}
	return &Machine{cfg: cfg, txns: txn.New(cfg.Txn)}
}

// enter prepares the machine to handle an event.
func (m *Machine) enter(out []Effect, now time.Duration) {
	m.out, m.now = out, max(m.now, now)
}

// leave finishes handling an event and returns the event's effects.
func (m *Machine) leave() []Effect {
	m.drain()
	out := m.out
	m.out = nil
	return out
}

// drain handles the transaction machine's effects, including any that handling produces.
func (m *Machine) drain() {
	for m.next < len(m.work) {
		e := m.work[m.next] // copy it, because handling may grow m.work
		m.next++
		if l := e.Ref.(*request); e.Do == txn.Finish {
			m.ended(l, &e.Outcome)
		} else {
			m.send(l, &e)
		}
	}
	clear(m.work)
	m.work, m.next = m.work[:0], 0
}

// PeerUp records that a channel to a node is open, and sends the requests that wait for that node.
func (m *Machine) PeerUp(out []Effect, now time.Duration, node foci.NodeID) []Effect {
	m.enter(out, now)
	m.work = m.txns.PeerUp(m.work, m.now, node)
	return m.leave()
}

// PeerDown records that no channel to a node is open.
func (m *Machine) PeerDown(out []Effect, now time.Duration, node foci.NodeID) []Effect {
	m.enter(out, now)
	m.work = m.txns.PeerDown(m.work, m.now, node)
	return m.leave()
}

// RouteChanged records that the Route function of [txn.Config] may return different paths.
func (m *Machine) RouteChanged(out []Effect, now time.Duration) []Effect {
	m.enter(out, now)
	m.work = m.txns.RouteChanged(m.work, m.now)
	return m.leave()
}

// Tick runs the timers that are due. The shell must first report the progress of the attempts
// that ToPoll returns.
func (m *Machine) Tick(out []Effect, now time.Duration) []Effect {
	m.enter(out, now)
	m.work = m.txns.Tick(m.work, m.now)
	m.drain()
	for _, o := range m.wakes.due(m.now) {
		m.woken(o)
	}
	return m.leave()
}

// Closing prepares for shutdown. Once an operation has returned its result, its requests end after Linger even if they
// are making progress, and end at once if their node is unreachable.
func (m *Machine) Closing(out []Effect, now time.Duration) []Effect {
	m.enter(out, now)
	m.closing = true
	for _, o := range m.wakes.heap {
		if o.answered {
			m.cancelUnneeded(o, false)
		}
	}
	return m.leave()
}

// Close ends every operation; operations that start later fail.
func (m *Machine) Close(out []Effect, now time.Duration) []Effect {
	m.enter(out, now)
	m.closed = true
	m.work = m.txns.Close(m.work, m.now)
	m.drain()
	for _, o := range m.wakes.due(never) { // operations that wait for a layout have no request, so they must be ended here
		m.giveUp(o)
	}
	return m.leave()
}

// NextWake returns when Tick must be called next. It returns false if no timer is set.
func (m *Machine) NextWake() (time.Duration, bool) {
	at, ok := m.txns.NextWake()
	if w := m.wakes.next(); w != never && (!ok || w < at) {
		return w, true
	}
	return at, ok
}

// Lingering returns the number of operations that have returned their result but are not idle.
func (m *Machine) Lingering() int { return m.lingering }

// Counters returns the counters of the transaction machine.
func (m *Machine) Counters() report.TxnCounters { return m.txns.Counters() }

// Bytes returns the number of payload bytes that pending requests hold in memory.
func (m *Machine) Bytes() int64 { return m.txns.Bytes() }

// Pending yields the pending requests with the traces of their operations, in any order. The
// machine must not be used during the iteration.
func (m *Machine) Pending(now time.Duration) iter.Seq[report.PendingTxn] {
	return func(yield func(report.PendingTxn) bool) {
		for s, ref := range m.txns.Pending(now) {
			s.Trace = ref.(*request).op.Trace
			if !yield(s) {
				return
			}
		}
	}
}

// explain adds the result of WhyDown to the error of a request.
func (m *Machine) explain(node foci.NodeID, err error) error {
	e, ok := err.(*foci.Error)
	if !ok || m.cfg.WhyDown == nil {
		return err
	}
	why := m.cfg.WhyDown(node)
	if why == nil || errors.Is(err, why) {
		return err
	}
	more := *e
	more.Msg += " (last: " + foci.Clip(why.Error()) + ")"
	return &more
}
