package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// own is what a client's last swap of a key has left.
type own struct {
	last paxos.Last
	read []string // nil: nothing
}

// mine is a key that the client changes once more, as if it were alone; mostly none.
func (c *client) mine() string {
	for _, key := range c.keys {
		if _, ok := c.own[key]; ok && !c.fenced && c.Chance(0.5) {
			return key
		}
	}
	return ""
}

// inTurn runs a swap when the client's earlier ones of the key have ended, as a session does.
func (c *client) inTurn(key string, run func()) {
	if waiting, busy := c.turns[key]; busy {
		c.turns[key] = append(waiting, run)
		return
	}
	if c.turns == nil {
		c.turns = map[string][]func(){}
	}
	c.turns[key] = nil
	run()
}

// turnEnds begins the next swap of a key.
func (c *client) turnEnds(key string) {
	waiting := c.turns[key]
	if len(waiting) == 0 {
		delete(c.turns, key)
		return
	}
	c.turns[key] = waiting[1:]
	waiting[0]()
}

// follow has a swap go on from the client's last one, mostly under the condition that nothing has
// changed since. It returns what is expected then; nil: what was expected before.
func (c *client) follow(i int, change *paxos.Change) (expected []string) {
	key := c.history[i].Key
	o, ok := c.own[key]
	if !ok {
		return nil
	}
	delete(c.own, key)
	change.Asked = time.Duration(c.history[i].Call)
	if change.Last = o.last; c.mutant == FollowsTwice && c.Chance(0.5) {
		c.own[key] = o
	}
	if o.read == nil || c.fenced || c.Chance(0.2) {
		return nil
	}
	v := o.last.Promises[0].Vote.Base
	change.If = paxos.Condition{Version: v, Fence: change.If.Fence}
	if c.Chance(0.5) {
		change.If = paxos.Condition{Is: &record.State{Newest: v}, Fence: change.If.Fence}
	}
	return o.read
}

// stored notes what a swap has left.
func (c *client) stored(o *check.Op, change *paxos.Change, p *paxos.Proposer) {
	last := p.Last()
	if _, err := p.Result(); err != nil || last.Promises == nil {
		return
	}
	v := last.Promises[0].Vote.Base
	if v == change.Last.Ballot {
		c.Followed++
		if change.Last.Lost {
			c.Reserved++
		}
	}
	left := own{last: last}
	if o.Action == check.Append {
		left.read = slices.Clone(o.Expected)
	}
	if o.Value != "" {
		left.read = append(left.read, o.Value)
	}
	c.keep(o.Key, left)
}

func (c *client) keep(key string, o own) {
	if c.own == nil {
		c.own = map[string]own{}
	}
	c.own[key] = o
}

// unfenced reports whether a mutant takes an operation that does not go with a strict object.
func (s *store) unfenced(op record.Op) bool {
	return s.mutant == StrictAppends && op == record.OpAppend || s.mutant == StrictBelow && op.IsStrict()
}
