package check

import (
	"fmt"
	"math"
	"slices"
)

// Appends checks the guarantees for appends on every key.
//
// A get returns only values that were written before it returned and did not definitely fail.
// It returns each value once, and only appends follow the base value.
//
// Once an append is acknowledged or seen by a get, every later get includes it, unless that get saw a put or remove
// that may have followed the append.
//
// All gets agree on one order of values.
func Appends(h []Op) error {
	for key, ops := range guaranteedKeys(h) {
		c := appendCheck{writes: map[string]*Op{}, known: map[string]int64{}}
		c.gather(ops)
		if err := c.run(); err != nil {
			return &Broken{Promise: "P1a", Key: key, What: err.Error(), History: ops}
		}
	}
	return nil
}

type appendCheck struct {
	writes  map[string]*Op   // by value
	appends []*Op            // the appends among writes
	bases   []*Op            // puts, removes and voids of the current content that may have happened
	gets    []*Op            // gets that returned content
	known   map[string]int64 // by value: when it was first acknowledged or seen
}

func (c *appendCheck) gather(ops []Op) {
	for i := range ops {
		o := &ops[i]
		if o.Action == Get {
			if o.Outcome == Acknowledged {
				c.gets = append(c.gets, o)
			}
			continue
		}
		if o.Refused { // a refused change counts as a get of the content that it found
			if o.Read != nil {
				c.gets = append(c.gets, o)
			}
			continue
		}
		if o.Expected != nil && o.Outcome == Acknowledged { // a successful conditional change also counts as a get
			c.gets = append(c.gets, &Op{Client: o.Client, Key: o.Key, Action: Get, Read: o.Expected, Call: o.Call, Return: o.Return, TestNote: "by the condition of " + o.Value})
		}
		if o.Action == GetVersion || o.Action == Void && o.Stored == nil {
			continue
		}
		if o.Action == Put || o.Action == Append || o.Action == Swap {
			c.writes[o.Value] = o
		}
		switch {
		case o.Action == Append:
			c.appends = append(c.appends, o)
			if o.Outcome == Acknowledged {
				c.learn(o.Value, o.Return)
			}
		case o.Outcome != Failed:
			c.bases = append(c.bases, o)
		}
	}
	for _, g := range c.gets {
		for _, v := range g.Read {
			c.learn(v, g.Return)
		}
	}
}

func (c *appendCheck) learn(value string, at int64) {
	if first, ok := c.known[value]; !ok || at < first {
		c.known[value] = at
	}
}

func (c *appendCheck) run() error {
	for _, g := range c.gets {
		seen := map[string]bool{}
		for i, v := range g.Read {
			if i == 0 && v == "" {
				continue
			}
			if what := c.impossible(g, i, v); what != "" {
				return fmt.Errorf("%s: %v", what, g)
			}
			if seen[v] {
				return fmt.Errorf("%q was applied twice: %v", v, g)
			}
			seen[v] = true
		}
		for _, w := range c.appends {
			if !seen[w.Value] && c.mustSee(g, w) {
				return fmt.Errorf("the append of %q is missing: %v", w.Value, g)
			}
		}
	}
	return c.oneOrder()
}

// impossible returns the reason why get g cannot have seen v at position i, or "" if it can.
func (c *appendCheck) impossible(g *Op, i int, v string) string {
	w := c.writes[v]
	switch {
	case w == nil:
		return fmt.Sprintf("a get saw %q, which nobody wrote", v)
	case w.Outcome == Failed:
		return fmt.Sprintf("a get saw %q, although its write was reported to have failed", v)
	case w.Call > g.Return:
		return fmt.Sprintf("%q was seen before it was written", v)
	case i == 0 && w.Action != Put && w.Action != Swap:
		return fmt.Sprintf("a get saw the appended value %q as the base", v)
	case i > 0 && w.Action != Append:
		return fmt.Sprintf("a get saw the put value %q as an append", v)
	}
	return ""
}

// mustSee reports whether get must include appendOp. Two conditions must hold: the append was
// acknowledged or seen by another get before get began, and the base that get saw cannot have been
// written after the append.
func (c *appendCheck) mustSee(get, appendOp *Op) bool {
	known, ok := c.known[appendOp.Value]
	return ok && known < get.Call && !slices.ContainsFunc(c.bases, func(b *Op) bool {
		return b.end() >= appendOp.Call && b.Call < get.Return && b.isBaseOf(get)
	})
}

// isBaseOf reports whether a put, remove or void may have written the base that a get saw.
func (o *Op) isBaseOf(g *Op) bool {
	switch base := g.Read[0]; o.Action {
	case Put, Swap:
		return base == o.Value
	case Void:
		return base == o.Stored[0]
	default:
		return base == ""
	}
}

// end returns the latest time at which the operation can have taken effect.
func (o *Op) end() int64 {
	if o.Outcome == Acknowledged {
		return o.Return
	}
	return math.MaxInt64
}

// oneOrder checks that one order of all values is consistent with every get. It sorts the
// values topologically and fails on a cycle.
func (c *appendCheck) oneOrder() error {
	before := map[string]int{}
	after := map[string][]string{}
	for _, g := range c.gets {
		for i, v := range g.Read {
			before[v] += 0
			if i > 0 && g.Read[i-1] != "" {
				before[v]++
				after[g.Read[i-1]] = append(after[g.Read[i-1]], v)
			}
		}
	}
	var free []string
	for v, n := range before {
		if n == 0 {
			free = append(free, v)
		}
	}
	ordered := 0
	for ; len(free) > 0; ordered++ {
		v := free[len(free)-1]
		free = free[:len(free)-1]
		for _, w := range after[v] {
			if before[w]--; before[w] == 0 {
				free = append(free, w)
			}
		}
	}
	if ordered == len(before) {
		return nil
	}
	var tangled []string
	for v, n := range before {
		if n > 0 {
			tangled = append(tangled, v)
		}
	}
	slices.Sort(tangled)
	return fmt.Errorf("the gets do not agree on an order of %q", tangled)
}
