package simmesh

import (
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// Link timeouts are a fifth of the production values, because runs are short.
const (
	handshakeTimeout = 400 * time.Millisecond
	beatEvery        = 100 * time.Millisecond
	maxBackoff       = 400 * time.Millisecond
	suspectTimeout   = 200 * time.Millisecond
	maxSilence       = 800 * time.Millisecond // a silent peer must be suspected within this time
	maxMoves         = 8

	// Settle is the time within which every link is up after the end of all faults.
	Settle = 2 * time.Second
)

var timing = link.Timing{
	BackoffMin: 20 * time.Millisecond, BackoffMax: maxBackoff, Steady: 200 * time.Millisecond,
	Suspect: suspectTimeout, Patience: 600 * time.Millisecond,
	Quiet: 6, Return: 500 * time.Millisecond,
}

// channelsPerClass is the number of channels per class. It is small, so that losing a channel matters.
var channelsPerClass = [foci.NumClasses]int{foci.Ping: 1, foci.State: 1, foci.Reg: 2, foci.Bulk: 1, foci.Recovery: 1}

// Mutants switches off rules of the simulated channels.
type Mutants struct {
	LateReply     bool // a lost channel still delivers replies
	MoveHandedOut bool // a request is sent again although its caller has begun to read the reply
}

// Config holds the settings shared by all links of a run.
type Config struct {
	Mutants Mutants
	Direct  bool    // processes have no links and send requests straight over the network, which is much faster to simulate
	Linked  bool    // losing one channel closes all channels of the link
	Eager   bool    // all channels are kept open
	Alike   bool    // all route tables are equally good
	Rough   float64 // probability that a connection breaks at each step
	Full    float64 // share of requests for which no channel has room
}

// Counts holds the event counters of one or more runs.
type Counts struct {
	Probes, Answered, Failed, Moved, Waited, Canceled, HandedOut, Twice, Poisoned int
	Dials, Resets, MidHandshake, MidBody, Silences, Restarts, Drains, OneWays     int
	Taken, Stale, Suspects, Downs, Crossed, Spared                                int
}

// Mesh holds all simulated processes and the connections between them.
type Mesh struct {
	*engine.Network
	Config
	Counts
	Err    *Broken // the first violated guarantee
	Healed bool    // faults have ended

	pingsStopped bool // pings have stopped
	procs        []*Process
	conns        []*conn
	nextID       link.Conn
	number       int // number of the latest request
	probes       []*Request
}

// New makes a mesh without processes.
func New(n *engine.Network, cfg Config) *Mesh { return &Mesh{Network: n, Config: cfg} }

// Broken is the error for a violated guarantee of links.
type Broken struct {
	After time.Duration
	What  string
}

// Error describes the violation and when it occurred.
func (b *Broken) Error() string { return fmt.Sprintf("links: after %v: %s", b.After, b.What) }

// violate records a violation, unless an earlier one is recorded.
func (m *Mesh) violate(format string, args ...any) {
	if m.Err == nil {
		m.Err = &Broken{After: m.Now, What: fmt.Sprintf(format, args...)}
	}
}

// delay returns a random message latency, which is usually small.
func (m *Mesh) delay() time.Duration {
	if m.Rand.IntN(50) == 0 && !m.Healed {
		return m.UpTo(100 * time.Millisecond)
	}
	return m.UpTo(3 * time.Millisecond)
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
