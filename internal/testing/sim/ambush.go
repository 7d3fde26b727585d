package sim

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// ambush is the hardest time for compare-and-set, in a part of its runs: a put comes to one replica
// alone, a swap gets its promises and then its process pauses, the object moves to another owner,
// and is read once before the swap goes on. Left to chance that is one run in many thousands.
//
// Half of the ambushes are quiet. The process of the put ends, or it would make its change once more, and
// other clients pause, or their ballots would have the swap refused.
type ambush struct {
	rand  *rand.Rand
	key   string // that is under way; others leave it alone
	torn  bool   // the next put comes to one group
	quiet bool
	alone map[foci.Version]foci.Group
	swap  []func() // sends what the paused process has to send
	late  []func() // and what did not come to the other groups

	// Of fencing tokens.
	guarded bool // the next put has one
	frozen  bool // nothing is stored but by moves
}

const ambushes = 4 // in a run

// newAmbush draws from a random source of its own whether there is one; nil: there is none.
func newAmbush(seed uint64) *ambush {
	r := rand.New(rand.NewPCG(seed, 0x616d6273))
	if seed < Swaps || r.IntN(4) > 0 {
		return nil
	}
	return &ambush{rand: r, quiet: rand.New(rand.NewPCG(seed, 0x64696573)).IntN(2) == 0, alone: map[foci.Version]foci.Group{}}
}

// hold returns what delays a record; nil: nothing does.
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

// leaves reports whether clients must leave a key alone for now.
func (a *ambush) leaves(key string) bool {
	return a != nil && (a.key == key || a.quiet && a.key != "")
}

// lieInWait begins the ambushes of a run.
func (c *cluster) lieInWait() {
	if c.fenced {
		c.ambush.quiet = true
		c.strikeFences(c.keys)
		return
	}
	c.strike(ambushes)
}

// strike lays one ambush after another. Other faults of nodes come after them.
func (c *cluster) strike(left int) {
	if c.over || left == 0 || c.Now > runTime {
		c.disturb()
		return
	}
	a := c.ambush
	key := c.keys[a.rand.IntN(len(c.keys))]
	arc, who := arcOf(objectID(key)), a.rand.Perm(len(c.clients))
	act := func(i int, what check.Action, then func()) {
		if !c.over {
			c.clients[who[i]].act(what, key, foci.Quorum, then)
		}
	}
	nothing, read := func() {}, false
	a.key = key
	c.steps(
		step{100 * time.Millisecond, nothing, nil}, // what others have begun ends
		step{time.Second, func() { a.torn = true; act(0, check.Put, nothing) }, func() bool { return len(a.late) > 0 }},
		step{time.Second, func() { a.swap = []func(){}; act(1, check.Swap, nothing) }, func() bool { return len(a.swap) > 0 }},
		step{2 * time.Second, func() { c.begin(arc, foci.Group(1+a.rand.IntN(c.groups)), a.rand.IntN(len(c.nodes)), false) }, func() bool { return c.hurried(arc) }},
		step{200 * time.Millisecond, func() { act(2, check.Get, func() { read = true }) }, func() bool { return read }},
		step{50 * time.Millisecond, func() { c.bereave(who[0]); release(&a.swap) }, nil},
		step{50 * time.Millisecond, func() { release(&a.late); a.torn, a.key = false, "" }, nil},
		step{0, func() { c.strike(left - 1) }, nil},
	)
}

// bereave ends the process of a put that came to one group, in quiet runs.
func (c *cluster) bereave(of int) {
	if c.ambush.quiet && !c.over {
		c.clients[of].leave()
		c.ambush.late = nil
	}
}

// hurried has all nodes work by the newest layout, and reports whether a part of the ring has
// moved by it.
func (c *cluster) hurried(arc int) bool {
	for _, n := range c.nodes {
		if n.up {
			n.adopt(c.epoch)
		}
	}
	return !c.layouts[c.epoch].moving(arc)
}

// step is a part of an ambush: it begins something, and ends when that is done, or after a time.
type step struct {
	most  time.Duration
	begin func()
	done  func() bool // nil: only after the time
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
