package scrub

import (
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/story"
)

func TestStories(t *testing.T) { story.Run(t, begin) }

// teller plays one story. Its times are spans since the machine was made.
type teller struct {
	*story.Story
	m *Machine
}

func begin(s *story.Story) func([]string) []string {
	p := &teller{Story: s}
	return p.event
}

// event runs "TIME WHAT ARGUMENTS".
func (p *teller) event(words []string) []string {
	now, args := p.At(words[0]), words[2:]
	o := story.Options(args)
	switch words[1] {
	case "start": // every= rate= first=
		cfg := Config{}
		if o["every"] != "" {
			cfg.Every = p.Duration(o["every"])
		}
		cfg.Rate = p.number(o["rate"])
		var s State
		if p.m != nil {
			s = p.m.State()
		}
		p.m = New(cfg, s, now)
	case "ask":
		p.m.Ask()
	case "begun":
		p.m.Begun(now, Place{Segment: 9, Offset: 64}, p.number(o["total"]))
	case "read":
		p.m.Read(now, Place{uint64(p.number(o["to"])), 64}, p.outcome(o))
	case "checked":
		p.m.Checked(now, p.outcome(o))
	case "next":
	case "saved":
		p.m.Saved(now, true)
	default:
		p.T.Fatalf("%q is no event", words[1])
	}
	return p.next(now)
}

func (p *teller) outcome(o map[string]string) (out Outcome) {
	out.Bytes, out.Cost = p.number(o["bytes"]), p.number(o["cost"])
	out.Records, out.Bad = uint64(p.number(o["records"])), uint64(p.number(o["bad"]))
	_, out.Last = o["last"]
	return out
}

func (p *teller) number(text string) (n int64) {
	if text == "" {
		return 0
	}
	unit := ""
	if _, err := fmt.Sscanf(text, "%d%s", &n, &unit); err != nil && unit != "" {
		p.T.Fatal(err)
	}
	return n << map[string]uint{"": 0, "K": 10, "M": 20, "G": 30}[unit]
}

// next tells what is to be done, and what is to be saved and said.
func (p *teller) next(now time.Duration) (out []string) {
	step := p.m.Next(now)
	what := [...]string{"wait", "begin a pass", "read the log", "check rows"}[step.Do]
	if step.Do == Wait && step.Until > 0 {
		what += " until " + step.Until.String()
	}
	if step.Hurry {
		what += ", hurry"
	}
	if p.m.Unsaved(now) {
		what += ", save"
	}
	if p.m.Late(now) {
		what += ", late"
	}
	return []string{what}
}
