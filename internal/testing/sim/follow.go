package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// own is the result of a client's last swap of a key.
type own struct {
	last paxos.Last
	read []string // resulting content; nil if unknown
}

// mine picks a key that the client has just swapped, to simulate an uncontended writer. It
// usually returns "".
func (c *client) mine() string {
	for _, key := range c.keys {
		if _, ok := c.own[key]; ok && !c.fenced && c.Chance(0.5) {
			return key
		}
	}
	return ""
}

// inTurn runs a swap after the client's earlier swaps of the key have ended, as a real client
// does.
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

// turnEnds starts the next queued swap of a key.
func (c *client) turnEnds(key string) {
	waiting := c.turns[key]
	if len(waiting) == 0 {
		delete(c.turns, key)
		return
	}
	c.turns[key] = waiting[1:]
	waiting[0]()
}

// follow lets a swap reuse the Paxos promises of the client's last swap of the key, usually on
// condition that nothing has changed since. It returns the new expected content, or nil if the
// expectation is unchanged.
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
	v := o.last.Promises[0].ReplicaState.Base
	change.If = paxos.Condition{Version: v, Fence: change.If.Fence}
	if c.Chance(0.5) {
		change.If = paxos.Condition{Is: &record.State{Newest: v}, Fence: change.If.Fence}
	}
	return o.read
}

// stored saves the result of a successful swap for the client's next swap.
func (c *client) stored(o *check.Op, change *paxos.Change, p *paxos.Proposer) {
	last := p.Last()
	if _, err := p.Result(); err != nil || last.Promises == nil {
		return
	}
	v := last.Promises[0].ReplicaState.Base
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

// unfenced reports whether a mutant accepts an operation that a strict object must refuse.
func (s *store) unfenced(op record.Op) bool {
	return s.mutant == StrictAppends && op == record.OpAppend || s.mutant == StrictBelow && op.IsStrict()
}
