package diskgen

import (
	"strconv"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/story"
)

// The stories are of one backend of node 1. A birth is a letter and the number of the
// log's end. A node is its number.
//
//	nodes N                                   that store, node 1 included; nothing is in the layout else
//	start B1 [new]                            node 1 starts with this directory
//	node N starts new|old                     it remembers nothing if it is new
//	grow B2                                   the log has reached that
//	ask N [stale]                             node 1 tells node N of its backend, and hears what N knows, perhaps by an older layout
//	place B | move | moved                    the layout: who has taken the place; a move to the backend begins or ends
//	reborn B                                  the lost directory gets another birth
//
// Each event answers how the backend is judged then.
func TestStories(t *testing.T) {
	story.Run(t, func(s *story.Story) func([]string) []string {
		return (&player{Story: s, others: map[string]*other{}}).event
	})
}

type player struct {
	*story.Story
	validator  *Validator
	place      LayoutInfo
	generation wire.Generation
	start      foci.Incarnation
	others     map[string]*other
}

type other struct {
	memory   Memory
	founding bool
}

func (p *player) event(words []string) []string {
	p.T.Helper()
	switch words[0] {
	case "nodes":
		p.place = LayoutInfo{}
		for n := range p.number(words[1]) - 1 {
			p.place.Others = append(p.place.Others, foci.NodeID{byte(n + 2)})
		}
		return nil
	case "node":
		if words[3] == "new" {
			p.others[words[1]] = &other{memory: Memory{}}
		}
		p.others[words[1]].founding = words[3] == "new"
		return nil
	case "start":
		p.start++
		p.generation = wire.Generation{Backend: foci.BackendID{1}, New: len(words) > 2}
		p.generation.Birth, p.generation.End = p.directory(words[1])
		p.generation.Began = p.generation.End
		p.validator = NewValidator([]wire.Generation{p.generation})
	case "grow":
		_, p.generation.End = p.directory(words[1])
	case "ask":
		o := p.others[words[1]]
		r := wire.GenerationsReply{Founding: o.founding}
		placed := p.place.Birth
		if len(words) > 2 {
			placed = foci.Birth{}
		}
		known, _ := o.memory.Observe(p.start, &p.generation, placed)
		if known != nil {
			r.Known = append(r.Known, *known)
		}
		p.validator.RecordResponse(foci.NodeID{byte(p.number(words[1]))}, &r)
	case "place":
		p.place.Birth, _ = p.directory(words[1] + "0")
	case "move", "moved":
		p.place.Moving = words[0] == "move"
	case "reborn":
		p.generation.Birth, _ = p.directory(words[1] + "0")
		p.generation.New = true
		p.validator.SetGeneration(p.generation.Backend, p.generation.Birth)
	default:
		p.T.Fatalf("%q", words)
	}
	v := p.validator.Verdict(p.generation.Backend, &p.place)
	if v == InQuorum && !p.place.Moving {
		p.generation.New = false
	}
	return []string{[]string{"votes", "waits", "lost: another directory", "lost: an older copy"}[v]}
}

func (p *player) directory(word string) (b foci.Birth, end wire.LogPos) {
	p.T.Helper()
	if !strings.HasPrefix(word, "-") { // "-": a directory without a birth
		b[0] = word[0]
	}
	return b, wire.LogPos{Segment: 1, Offset: int64(p.number(word[1:]))}
}

func (p *player) number(word string) int {
	p.T.Helper()
	n, err := strconv.Atoi(word)
	if err != nil {
		p.T.Fatal(err)
	}
	return n
}

// TestMemoryIsOrderly: what is known grows, whatever order messages arrive in.
func TestMemoryIsOrderly(t *testing.T) {
	m, id := Memory{}, foci.BackendID{1}
	at := func(n int64) wire.LogPos { return wire.LogPos{Segment: 1, Offset: n} }
	for i, step := range []struct {
		generation wire.Generation
		changed    bool
		want       Known
	}{
		{wire.Generation{Backend: id, End: at(5), New: true}, true, Known{End: at(5), Start: 1, New: true}},
		{wire.Generation{Backend: id, End: at(9)}, true, Known{End: at(9), Start: 1}},
		{wire.Generation{Backend: id, End: at(7), New: true}, false, Known{End: at(9), Start: 1}},
		{wire.Generation{Backend: id, End: at(9)}, false, Known{End: at(9), Start: 1}},
	} {
		if known, changed := m.Observe(1, &step.generation, foci.Birth{}); known != nil || changed != step.changed || m[id] != step.want {
			t.Error(i, known, changed, m[id])
		}
	}
}
