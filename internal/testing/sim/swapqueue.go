package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// swapResult is the result of a client's last swap of a key.
type swapResult struct {
	last paxos.Last
	read []string // resulting content; nil if unknown
}

// recentlySwappedKey picks a key that the client has just swapped, to simulate an uncontended writer. It
// usually returns "".
func (c *client) recentlySwappedKey() string {
	for _, key := range c.keys {
		if _, ok := c.lastSwaps[key]; ok && !c.fenced && c.Chance(0.5) {
			return key
		}
	}
	return ""
}

// queueSwap runs a swap after the client's earlier swaps of the key have ended, as a real client
// does.
func (c *client) queueSwap(key string, run func()) {
	if waiting, busy := c.swapQueues[key]; busy {
		c.swapQueues[key] = append(waiting, run)
		return
	}
	if c.swapQueues == nil {
		c.swapQueues = map[string][]func(){}
	}
	c.swapQueues[key] = nil
	run()
}

// startNextSwap starts the next queued swap of a key.
func (c *client) startNextSwap(key string) {
	waiting := c.swapQueues[key]
	if len(waiting) == 0 {
		delete(c.swapQueues, key)
		return
	}
	c.swapQueues[key] = waiting[1:]
	waiting[0]()
}

// reusePromises lets a swap reuse the Paxos promises of the client's last swap of the key. It
// usually also changes the swap's condition to require that the object is unchanged since that last
// swap. In that case it returns the content that the swap expects. Otherwise it returns nil.
func (c *client) reusePromises(i int, change *paxos.Change) (expected []string) {
	key := c.history[i].Key
	o, ok := c.lastSwaps[key]
	if !ok {
		return nil
	}
	delete(c.lastSwaps, key)
	change.Asked = time.Duration(c.history[i].Call)
	if change.Last = o.last; c.mutant == FollowsTwice && c.Chance(0.5) {
		c.lastSwaps[key] = o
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

// saveSwapResult saves the result of a successful swap for the client's next swap.
func (c *client) saveSwapResult(o *check.Op, change *paxos.Change, p *paxos.Proposer) {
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
	result := swapResult{last: last}
	if o.Action == check.Append {
		result.read = slices.Clone(o.Expected)
	}
	if o.Value != "" {
		result.read = append(result.read, o.Value)
	}
	c.setLastSwap(o.Key, result)
}

func (c *client) setLastSwap(key string, o swapResult) {
	if c.lastSwaps == nil {
		c.lastSwaps = map[string]swapResult{}
	}
	c.lastSwaps[key] = o
}

// skipsStrictCheck reports whether a mutant accepts an operation that a strict object must refuse.
func (s *store) skipsStrictCheck(op record.Op) bool {
	return s.mutant == StrictAppends && op == record.OpAppend || s.mutant == StrictBelow && op.IsStrict()
}
