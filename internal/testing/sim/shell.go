package sim

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// shell drives the operation machine for one incarnation of a client. It carries out the
// machine's effects by sending requests over the process's links and feeding the responses
// back.
type shell struct {
	*client
	machine *operation.Machine
	paths   *path.Machine
	wake    time.Duration // time of the next tick; 0 if none is scheduled
	closed  bool          // the process has ended
}

// call is an operation, as its caller sees it.
type call struct {
	deadline   time.Duration // deadline
	onlyGroups []foci.Group  // groups to ask; nil means all groups in the layout
	fastGroup  foci.Group    // if not 0, the only group whose responses are not delayed
	done       func()
	ends       int
	idle       bool
}

const (
	stall     = 150 * time.Millisecond
	lateStall = 2 * time.Second // stall timeout for operations whose responses are deliberately delayed
)

// Outages is added to the seed of any workload to make operations fail at once, as those of the S3 gateway do, if their
// nodes have been unreachable for a while.
const Outages = 2 * Lists

func newShell(c *client) *shell {
	s := &shell{client: c}
	s.paths = path.New(path.Config{Self: idOf(c.at), Network: network{s}, Rand: c.Rand.Uint64})
	for _, n := range c.nodes {
		if n.at != c.at && len(c.Shared(c.at, n.at)) > 0 {
			s.paths.Linked(n.id(), s.Now)
		}
	}
	s.machine = operation.New(operation.Config{
		// Use Have requests even though simulated payloads are small.
		Txn: txn.Config{
			Route: s.route, MaxRequests: 400, Stall: stall, Growth: c.stallDoublings, Resends: 5, AskAbove: 1, Forward: s.forwardConfig(),
			Outage: func(node foci.NodeID) time.Duration { return s.paths.Outage(node, s.Now) },
		},
		Linger: c.Between(stall, time.Second), Ended: s.ended,
	})
	c.proc.Changed = func(to engine.Endpoint, up bool) {
		if up {
			s.peerUp(c.nodes[to])
		} else {
			s.peerDown(c.nodes[to])
		}
	}
	if c.host != nil { // a node can always reach itself
		s.do(s.machine.PeerUp(nil, c.Now, c.host.id()))
	}
	return s
}

// run runs an operation and calls the done callback once, unless the client's process is killed first.
func (c *client) run(m quorum.Machine, deadline time.Duration, done func()) {
	r := &call{done: done}
	if c.Chance(0.1) && !c.faultsEnded {
		set := c.layouts[c.epoch].set
		r.fastGroup = set[c.Rand.IntN(len(set))]
	}
	c.shell.start(m, deadline, r)
}

// runAmong is like run, but sends requests only to the given groups.
func (c *client) runAmong(m quorum.Machine, deadline time.Duration, among []foci.Group, done func()) {
	c.shell.start(m, deadline, &call{onlyGroups: among, done: done})
}

func (s *shell) start(m quorum.Machine, deadline time.Duration, r *call) {
	op := operation.Op{Quorum: m, Class: foci.Reg, Deadline: deadline, Ref: r}
	if r.deadline = deadline; r.fastGroup != 0 || s.ambush != nil {
		op.Stall = lateStall
	}
	if s.failsFast && !s.faultsEnded {
		op.MaxOutage = 2 * stall
	}
	out, _ := s.machine.Start(nil, s.Now, op)
	s.do(out)
}

var errDown = foci.Errorf(foci.NoRoute, "the node is down")

// route finds the owner of a group in the layout that the client knows now.
func (s *shell) route(t txn.Target, class foci.Class) (txn.Path, error) {
	to := s.layouts[s.epoch].owners[rangeOf(t.ID)][t.Group]
	if !t.Backend.IsZero() {
		to = nodeOf(foci.NodeID(t.Backend))
	}
	if to == noOwner {
		return txn.Path{}, errDown
	}
	if s.mesh.Direct && !s.nodes[to].up {
		return txn.Path{Peer: idOf(to)}, errDown
	} else if s.mesh.Direct {
		return txn.Path{Peer: idOf(to)}, nil
	}
	p, err := s.paths.Find(s.nodes[to].id(), s.Now)
	return txn.Path{Peer: p.Node, Relay: p.Relay}, err
}

// do carries out effects and schedules the next tick.
func (s *shell) do(out []operation.Effect) {
	for i := range out {
		switch e := &out[i]; e.Do {
		case operation.Send:
			s.send(e.Attempt)
		case operation.Cancel:
			e.Attempt.Ref.(interface{ Cancel() }).Cancel()
		case operation.Answer:
			s.answer(e.Op)
		case operation.Idle:
			s.idle(e.Op)
		case operation.NeedLayout:
			s.After(s.Between(time.Millisecond, 50*time.Millisecond), func() { s.replan(e.Op) })
		}
	}
	s.schedule()
}

func (s *shell) schedule() {
	due, ok := s.machine.NextWake()
	if !ok || s.closed || s.wake != 0 && s.wake <= due {
		return
	}
	s.wake = due
	s.After(due-s.Now, func() {
		if s.wake == due && !s.closed {
			s.wake = 0
			s.do(s.machine.Tick(nil, s.Now))
		}
	})
}

// answer runs the caller's callback, unless the caller's process has ended.
func (s *shell) answer(o *operation.Operation) {
	r := o.Ref.(*call)
	if r.ends++; r.ends > 1 || s.Now > r.deadline || r.idle {
		s.failCompletion("%T of client %d ended %d times, most recently at %v; want once, by its deadline %v", o.Quorum, s.number, r.ends, s.Now, r.deadline)
		return
	}
	if !s.closed {
		r.done()
	}
}

// idle records that an operation and all of its replica requests have finished.
func (s *shell) idle(o *operation.Operation) {
	r := o.Ref.(*call)
	if r.ends != 1 || r.idle {
		s.failCompletion("%T of client %d became idle after ending %d times (already idle: %t); want one end and one idle event", o.Quorum, s.number, r.ends, r.idle)
	}
	r.idle = true
}

// replan updates an operation to the newest layout.
func (s *shell) replan(o *operation.Operation) {
	if s.closed {
		return
	}
	s.adoptNewest()
	p := s.plan()
	if r := o.Ref.(*call); r.onlyGroups != nil {
		p.Groups = r.onlyGroups
	}
	s.do(s.machine.Replan(nil, s.Now, o, p))
}

// ended records the outcome of a write's replica request, if the replica acknowledged the request or the request was
// reported to have had no effect.
func (s *shell) ended(asked codec.Message, o txn.Outcome) {
	switch m, ok := asked.(*wire.Store); {
	case ok && o.Err == nil:
		s.noteAck(m)
	case ok && !o.MayApply:
		s.rejectedStores = append(s.rejectedStores, m)
	}
}

// kill ends the process, so nothing is resent. Messages in flight may still arrive.
func (s *shell) kill() {
	s.proc.Crash()
	s.closed = true
	s.do(s.machine.Close(nil, s.Now))
}

// id returns the node's ID. nodeOf is the inverse.
func (n *node) id() foci.NodeID { return idOf(n.at) }

func idOf(at engine.Endpoint) foci.NodeID { return foci.NodeID{byte(at) + 1} }

func nodeOf(id foci.NodeID) engine.Endpoint { return engine.Endpoint(id[0]) - 1 }
