package disksched

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/story"
)

func TestStories(t *testing.T) { story.Run(t, begin) }

// teller plays one story. Work is named after its priority.
type teller struct {
	*story.Story
	m       Machine
	tickets map[Priority]Ticket
	wake    time.Duration
}

func begin(s *story.Story) func([]string) []string {
	return (&teller{Story: s, tickets: map[Priority]Ticket{}}).event
}

// event runs "TIME WHAT ARGUMENTS".
func (p *teller) event(words []string) (out []string) {
	now := p.AtWake(words[0], func() (time.Duration, bool) { return p.wake, p.wake != 0 })
	switch args := words[2:]; words[1] {
	case "request":
		p.tickets[p.priority(args[0])] = p.m.Request(p.priority(args[0]))
	case "release":
		p.m.Release(now, p.tickets[p.priority(args[0])])
	case "again": // The work ends a step, and requests its next turn.
		p.m.Release(now, p.tickets[p.priority(args[0])])
		p.tickets[p.priority(args[0])] = p.m.Request(p.priority(args[0]))
	case "client":
		p.m.ClientBegan()
	case "served":
		p.m.ClientEnded(now, p.Duration(args[0]))
	case "clients": // COUNT DURATION
		n, err := strconv.Atoi(args[0])
		if err != nil {
			p.T.Fatal(err)
		}
		for range n {
			p.m.ClientBegan()
			p.m.ClientEnded(now, p.Duration(args[1]))
		}
	case "size":
		bytes, length := p.m.Step(now, p.priority(args[0]))
		out = append(out, fmt.Sprintf("%d KiB or %v", bytes>>10, length.Round(10*time.Microsecond)))
	case "tick":
	default:
		p.T.Fatalf("unknown event %q", words[1])
	}
	var granted Ticket
	granted, p.wake = p.m.Next(now)
	for priority, t := range p.tickets {
		if t == granted {
			out = append(out, "run "+priority.String())
		}
	}
	if p.wake != 0 {
		out = append(out, "wake at "+p.wake.String())
	}
	return out
}

func (p *teller) priority(name string) Priority {
	for q := range numPriorities {
		if q.String() == name {
			return q
		}
	}
	p.T.Fatalf("unknown priority %q", name)
	return 0
}
