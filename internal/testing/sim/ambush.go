package sim

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// ambush scripts the worst case for compare-and-set, which random faults produce only once in
// many thousands of runs. First, a put reaches only one replica. Next, a swap collects its
// Paxos promises and its process pauses. The object then moves to another owner and is read
// once. Finally, the swap resumes.
//
// Half of the ambushes are quiet. In a quiet ambush, the put's process is killed so that it
// cannot retry, and the other clients pause so that their ballots cannot preempt the swap.
type ambush struct {
	rand         *rand.Rand
	key          string // key of the current ambush; other clients avoid it
	splitNextPut bool   // the next put reaches only one group
	quiet        bool
	onlyGroup    map[foci.Version]foci.Group
	heldSwap     []func() // held messages of the paused swap
	heldPut      []func() // held messages of the put to the other groups

	// The remaining fields are used by ambushes on fencing tokens.
	fenceNextPut bool // the next put carries a fencing token
	frozen       bool // all Store requests for the key are held, so only range transfers copy its records
}

const ambushes = 4 // number of ambushes per run

// newAmbush returns the run's ambush, or nil if it has none. It uses a separate random source.
func newAmbush(seed uint64, regroups bool) *ambush {
	r := rand.New(rand.NewPCG(seed, 0x616d6273))
	oneIn := 4
	if regroups {
		oneIn = 2
	}
	if seed < Swaps || seed >= Versions || r.IntN(oneIn) > 0 {
		return nil
	}
	return &ambush{rand: r, quiet: rand.New(rand.NewPCG(seed, 0x64696573)).IntN(2) == 0, onlyGroup: map[foci.Version]foci.Group{}}
}

// hold returns a function that delays the sending of m, or nil if m is not delayed.
func (a *ambush) hold(m *wire.Store) func(send func()) {
	if a == nil || a.key == "" || m.Record.Name.Key != a.key || m.Repair && !a.frozen {
		return nil
	}
	r := &m.Record
	if a.frozen {
		return func(send func()) { a.heldPut = append(a.heldPut, send) }
	}
	if r.Op.IsBallot() && a.heldSwap != nil {
		return func(send func()) { a.heldSwap = append(a.heldSwap, send) }
	}
	if a.splitNextPut && r.Op == record.OpPut {
		a.splitNextPut, a.onlyGroup[r.Version] = false, m.Group
	}
	if g, torn := a.onlyGroup[r.Version]; torn && g != m.Group {
		return func(send func()) { a.heldPut = append(a.heldPut, send) }
	}
	return nil
}

// reserves reports whether clients must currently avoid a key.
func (a *ambush) reserves(key string) bool {
	return a != nil && (a.key == key || a.quiet && a.key != "")
}

// scheduleAmbushes schedules the ambushes of a run.
func (c *cluster) scheduleAmbushes() {
	if c.fenced {
		c.ambush.quiet = true
		c.runFenceAmbushes(c.keys)
		return
	}
	if c.regroups {
		c.runRegroupAmbushes()
		return
	}
	c.runAmbushes(ambushes)
}

// runAmbushes runs the remaining ambushes one after another, and then starts the random faults.
func (c *cluster) runAmbushes(remaining int) {
	if c.faultsEnded || remaining == 0 || c.Now > runTime {
		c.injectFaults()
		return
	}
	a := c.ambush
	key := c.keys[a.rand.IntN(len(c.keys))]
	tokenRange, who := rangeOf(objectID(key)), a.rand.Perm(len(c.clients))
	act := func(i int, what check.Action, then func()) {
		if !c.faultsEnded {
			c.clients[who[i]].act(what, key, foci.Quorum, then)
		}
	}
	nothing, read := func() {}, false
	a.key = key
	c.runSteps(
		step{100 * time.Millisecond, nothing, nil}, // let other clients' operations finish
		step{time.Second, func() { a.splitNextPut = true; act(0, check.Put, nothing) }, func() bool { return len(a.heldPut) > 0 }},
		step{time.Second, func() { a.heldSwap = []func(){}; act(1, check.Swap, nothing) }, func() bool { return len(a.heldSwap) > 0 }},
		step{2 * time.Second, func() { c.beginMove(tokenRange, foci.Group(1+a.rand.IntN(c.groups)), a.rand.IntN(len(c.nodes)), false) }, func() bool { return c.pushLayout(tokenRange) }},
		step{200 * time.Millisecond, func() { act(2, check.Get, func() { read = true }) }, func() bool { return read }},
		step{50 * time.Millisecond, func() { c.killWriter(who[0]); release(&a.heldSwap) }, nil},
		step{50 * time.Millisecond, func() { release(&a.heldPut); a.splitNextPut, a.key = false, "" }, nil},
		step{0, func() { c.runAmbushes(remaining - 1) }, nil},
	)
}

// killWriter kills the client whose put reached only one group, if the ambush is quiet.
func (c *cluster) killWriter(clientIndex int) {
	if c.ambush.quiet && !c.faultsEnded {
		c.clients[clientIndex].restartProcess()
		c.ambush.heldPut = nil
	}
}

// pushLayout makes all running nodes adopt the newest layout. It reports whether the transfer of
// the token range has finished.
func (c *cluster) pushLayout(tokenRange int) bool {
	for _, n := range c.nodes {
		if n.up {
			n.adopt(c.epoch)
		}
	}
	return !c.layouts[c.epoch].moving(tokenRange)
}

// step is one stage of an ambush. It calls the begin function, then waits until the done function
// returns true or the time limit passes.
type step struct {
	timeout time.Duration
	begin   func()
	done    func() bool // if nil, the step waits for the full time
}

func (c *cluster) runSteps(all ...step) {
	if len(all) == 0 {
		return
	}
	s := all[0]
	s.begin()
	until := c.Now + s.timeout
	var poll func()
	poll = func() {
		if c.Now < until && (s.done == nil || !s.done()) {
			c.After(5*time.Millisecond, poll)
			return
		}
		c.runSteps(all[1:]...)
	}
	poll()
}

func release(held *[]func()) {
	all := *held
	*held = nil
	for _, send := range all {
		send()
	}
}
