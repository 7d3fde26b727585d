package diskhealth

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/foci-store/foci/internal/testing/story"
)

// TestStories plays these events:
//
//	read|write|sync NAME    a call begins
//	end NAME                the call returns
//	tick N [OP AGE]         N ticks pass; meanwhile calls of the kind OP, each AGE ticks long, run back to back
//	probe?                  shows whether the last tick asked for a probe
//
// A tick event prints each change of the verdict.
func TestStories(t *testing.T) {
	story.Run(t, func(s *story.Story) func([]string) []string {
		return (&player{Story: s, calls: map[string]Ticket{}}).event
	})
}

var ops = map[string]Op{"read": Read, "write": Write, "sync": Sync}

type player struct {
	*story.Story
	m     Machine
	calls map[string]Ticket
	last  Verdict
}

func (p *player) event(words []string) []string {
	switch op, isCall := ops[words[0]]; {
	case isCall:
		p.calls[words[1]] = p.m.Begin(Call{Op: op, Path: words[1]})
	case words[0] == "end":
		p.m.End(p.calls[words[1]])
	case words[0] == "probe?":
		return []string{strconv.FormatBool(p.last.Probe)}
	case words[0] == "tick":
		return p.tick(p.number(words[1]), words[2:])
	default:
		p.T.Fatalf("unknown event %q", words[0])
	}
	return nil
}

func (p *player) tick(n int, load []string) (out []string) {
	var other Ticket
	age := 0
	for range n {
		if len(load) > 0 && age == 0 {
			other = p.m.Begin(Call{Op: ops[load[0]], Path: "other"})
		}
		v := p.m.Tick()
		switch {
		case v.Hung && !p.last.Hung:
			out = append(out, fmt.Sprintf("hung: %v %s for %d ticks", v.Stuck.Op, v.Stuck.Path, v.Ticks))
		case !v.Hung && p.last.Hung:
			out = append(out, "recovered")
		}
		p.last = v
		if age++; len(load) > 0 && age == p.number(load[1]) {
			p.m.End(other)
			age = 0
		}
	}
	return out
}

func (p *player) number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		p.T.Fatal(err)
	}
	return n
}
