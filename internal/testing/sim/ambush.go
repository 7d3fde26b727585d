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
	rand  *rand.Rand
	key   string // key of the current ambush; other clients avoid it
	torn  bool   // the next put reaches only one group
	quiet bool
	alone map[foci.Version]foci.Group
	swap  []func() // held messages of the paused swap
	late  []func() // held messages of the put to the other groups

	// The remaining fields are used by ambushes on fencing tokens.
	guarded bool // the next put carries a fencing token
	frozen  bool // all Store requests for the key are held, so only range transfers copy its records
}

const ambushes = 4 // number of ambushes per run

// newAmbush returns the run's ambush, or nil if it has none. It uses a separate random source.
func newAmbush(seed uint64) *ambush {
	r := rand.New(rand.NewPCG(seed, 0x616d6273))
	if seed < Swaps || r.IntN(4) > 0 {
		return nil
	}
	return &ambush{rand: r, quiet: rand.New(rand.NewPCG(seed, 0x64696573)).IntN(2) == 0, alone: map[foci.Version]foci.Group{}}
}

// hold returns a function that delays the sending of m, or nil if m is not delayed.
func (a *ambush) hold(m *wire.Store) func(send func()) {
	if a == nil || a.key == "" || m.Record.Name.Key != a.key || m.Repair && !a.frozen {
		return nil
	}
	r := &m.Record
	if a.frozen {
		return func(send func()) { a.late = append(a.late, send) }
	}
	if r.Op.IsBallot() && a.swap != nil {
		return func(send func()) { a.swap = append(a.swap, send) }
	}
	if a.torn && r.Op == record.OpPut {
		a.torn, a.alone[r.Version] = false, m.Group
	}
	if g, torn := a.alone[r.Version]; torn && g != m.Group {
		return func(send func()) { a.late = append(a.late, send) }
	}
	return nil
}

// leaves reports whether clients must currently avoid a key.
func (a *ambush) leaves(key string) bool {
	return a != nil && (a.key == key || a.quiet && a.key != "")
}

// lieInWait schedules the ambushes of a run.
func (c *cluster) lieInWait() {
	if c.fenced {
		c.ambush.quiet = true
		c.strikeFences(c.keys)
		return
	}
	c.strike(ambushes)
}

// strike runs the remaining ambushes in sequence and then starts the random faults.
func (c *cluster) strike(left int) {
	if c.over || left == 0 || c.Now > runTime {
		c.disturb()
		return
	}
	a := c.ambush
	key := c.keys[a.rand.IntN(len(c.keys))]
	tokenRange, who := arcOf(objectID(key)), a.rand.Perm(len(c.clients))
	act := func(i int, what check.Action, then func()) {
		if !c.over {
			c.clients[who[i]].act(what, key, foci.Quorum, then)
		}
	}
	nothing, read := func() {}, false
	a.key = key
	c.steps(
		step{100 * time.Millisecond, nothing, nil}, // let other clients' operations finish
		step{time.Second, func() { a.torn = true; act(0, check.Put, nothing) }, func() bool { return len(a.late) > 0 }},
		step{time.Second, func() { a.swap = []func(){}; act(1, check.Swap, nothing) }, func() bool { return len(a.swap) > 0 }},
		step{2 * time.Second, func() { c.begin(tokenRange, foci.Group(1+a.rand.IntN(c.groups)), a.rand.IntN(len(c.nodes)), false) }, func() bool { return c.hurried(tokenRange) }},
		step{200 * time.Millisecond, func() { act(2, check.Get, func() { read = true }) }, func() bool { return read }},
		step{50 * time.Millisecond, func() { c.bereave(who[0]); release(&a.swap) }, nil},
		step{50 * time.Millisecond, func() { release(&a.late); a.torn, a.key = false, "" }, nil},
		step{0, func() { c.strike(left - 1) }, nil},
	)
}

// bereave kills the client whose put reached only one group, if the ambush is quiet.
func (c *cluster) bereave(of int) {
	if c.ambush.quiet && !c.over {
		c.clients[of].leave()
		c.ambush.late = nil
	}
}

// hurried makes all running nodes adopt the newest layout, and reports whether the token range
// has finished moving.
func (c *cluster) hurried(tokenRange int) bool {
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
	most  time.Duration
	begin func()
	done  func() bool // if nil, the step waits for the full time
}

func (c *cluster) steps(all ...step) {
	if len(all) == 0 {
		return
	}
	s := all[0]
	s.begin()
	until := c.Now + s.most
	var look func()
	look = func() {
		if c.Now < until && (s.done == nil || !s.done()) {
			c.After(5*time.Millisecond, look)
			return
		}
		c.steps(all[1:]...)
	}
	look()
}

func release(held *[]func()) {
	all := *held
	*held = nil
	for _, send := range all {
		send()
	}
}
