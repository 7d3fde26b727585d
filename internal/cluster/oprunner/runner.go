package oprunner

import (
	"cmp"
	"runtime"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Paths sends the attempts of replica requests to nodes.
type Paths interface {
	// Send passes a request to the first link on the attempt's path, or serves it
	// locally. It returns the same errors as [mesh.Link.Send].
	Send(a *core.Attempt, q *mesh.Request) error
	// Delivered records the outcome of an attempt sent through a relay. It corrects
	// the outcome in d if the error came from the relay itself.
	Delivered(relay, node foci.NodeID, d *txn.Delivery)
	// WhyDown returns why no channel to a node is open; nil if one is open or the
	// reason is unknown.
	WhyDown(node foci.NodeID) error
	// Outage returns how long a node has been unreachable, or 0 if the node is reachable.
	Outage(node foci.NodeID) time.Duration
}

// Layouts uses the layout to decide where the requests of an operation go.
type Layouts interface {
	// Route finds the node of a target, and the path to it. It is called under a
	// lane's lock, possibly from several lanes at once.
	Route(t txn.Target, class foci.Class) (txn.Path, error)
	// Nearest returns the groups of an object, nearest owner first.
	Nearest(s *layout.Snapshot, bucket string, id foci.ID) []foci.Group
	// Observe records the response time of a request to the given target. It is called like Route.
	Observe(t txn.Target, s path.Sample)
	// Need calls notify once with a layout of at least the given epoch. deadline is a time on the
	// clock of Config.Now. If the deadline passes first, notify is not called.
	Need(epoch foci.Epoch, until time.Duration, tell func(*layout.Snapshot))
}

// Config configures a Runner.
type Config struct {
	Paths   Paths
	Layouts Layouts
	Traces  *status.Traces
	Now     func() time.Duration // the clock on which deadlines are measured

	Stall   time.Duration // time without a response after which a replica request stalls; 0 = 2 s
	Resends int           // maximum resends of a stalled replica request; 0 = 5
	MaxOps  int           // maximum number of running operations; 0 = 65,536
	MaxHeld int64         // maximum payload bytes held by running operations; 0 = 256 MiB
	Linger  time.Duration // see [core.Config]

	Forward txn.ForwardConfig // which payloads are sent once, through a forwarder; the zero value forwards none

	Self        foci.NodeID // see [txn.Config]
	ExtraWindow func() int64
}

// Runner runs operations.
type Runner struct {
	cfg     Config
	limits  limits
	drained chan struct{} // signals during shutdown that a lane's finished operations have no replica requests left
	lanes   []*lane       // see [Runner.laneOf]

	// waits is a pool of the channels that Wait uses, because every get needs a channel. Each channel carries one signal
	// to one waiter. The pool is not global, because a channel must not move between the bubbles of testing/synctest.
	waits sync.Pool
}

// New returns a runner that initially treats every node as down.
func New(cfg Config) *Runner {
	r := &Runner{cfg: cfg, drained: make(chan struct{}, 1)}
	r.limits.init(cfg.MaxOps, cfg.MaxHeld)
	for range 1 + min(lanesPerCPU*runtime.GOMAXPROCS(0), maxSmallLanes) {
		r.lanes = append(r.lanes, newLane(r))
	}
	return r
}

// A small request holds its lane's lock for about a twelfth of its CPU time, so this many lanes rarely contend.
const (
	lanesPerCPU   = 4
	maxSmallLanes = 32
)

// laneOf chooses the lane of an operation. The first lane runs all bulk and recovery traffic and all large payloads, so that its
// send windows are the windows of the whole process. Only a record that a small operation writes back can bypass those windows.
// The small operations on one object share a lane, which keeps their order, unless IsUnordered is set.
func (r *Runner) laneOf(op *Op) *lane {
	if op.Class != foci.Reg || op.Payload != nil && !op.Payload.isSmall() {
		return r.lanes[0]
	}
	point := op.ID.Prefix()
	if op.IsUnordered || point == 0 {
		point = uint64(op.Trace) >> 1 // The lowest bit is a flag.
	}
	return r.lanes[1+point%uint64(len(r.lanes)-1)]
}

// broadcast applies an event to the state machine of each lane.
func (r *Runner) broadcast(event func(m *core.Machine, out []core.Effect, now time.Duration) []core.Effect) {
	for _, l := range r.lanes {
		l.step(func(out []core.Effect, now time.Duration) []core.Effect { return event(l.machine, out, now) })
	}
}

// observeLatency records the response time of a query or fetch.
func (r *Runner) observeLatency(request codec.Message, o txn.Outcome) {
	if s, ok := core.SampleOf(request, &o); ok {
		q := request.(wire.Aimed)
		r.cfg.Layouts.Observe(txn.Target{Group: q.Aim().Group, Backend: q.Aim().Backend, ID: q.About()}, s)
	}
}

// PeerUp records that a channel to a node is open, and sends the replica
// requests that were waiting for that node or for a path.
func (r *Runner) PeerUp(node foci.NodeID) {
	r.broadcast(func(m *core.Machine, out []core.Effect, now time.Duration) []core.Effect {
		return m.RouteChanged(m.PeerUp(out, now, node), now)
	})
}

// PeerDown records that no channel to a node is open.
func (r *Runner) PeerDown(node foci.NodeID) {
	r.broadcast(func(m *core.Machine, out []core.Effect, now time.Duration) []core.Effect {
		return m.PeerDown(out, now, node)
	})
}

// RouteChanged retries path selection for replica requests that have no path.
func (r *Runner) RouteChanged() { r.broadcast((*core.Machine).RouteChanged) }

// Linger waits a limited time for the replica requests of finished operations, and for their hints. A hint is sent if a
// replica did not respond, and asks another replica to repair the missed write later.
func (r *Runner) Linger() {
	end := time.NewTimer(cmp.Or(r.cfg.Linger, core.DefaultLinger) + core.HintPatience)
	defer end.Stop()
	for {
		lingering := 0
		for _, l := range r.lanes {
			lingering += l.beginClosing()
		}
		if lingering == 0 {
			return
		}
		select {
		case <-r.drained: // check again: more operations may have started to linger
		case <-end.C:
			return
		}
	}
}

// Close ends all operations. It may be called twice.
func (r *Runner) Close() {
	r.broadcast((*core.Machine).Close)
	for _, l := range r.lanes {
		l.alarm.close()
	}
}
