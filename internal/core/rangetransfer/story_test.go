package rangetransfer

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/testing/story"
)

func TestStories(t *testing.T) { story.Run(t, begin) }

// teller plays one story.
type teller struct {
	*story.Story
	m     *Machine
	cfg   Config        // of m
	began time.Duration // m
}

func begin(s *story.Story) func([]string) []string {
	p := &teller{Story: s}
	return p.event
}

// event runs "TIME WHAT ARGUMENTS". An owner is its group and a letter, like 1a.
func (p *teller) event(words []string) []string {
	at, args := p.At(words[0]), words[2:]
	now := at - p.began
	switch words[1] {
	case "copy", "merge", "salvage": // GROUP parts=4 sets=1,2/1 FIRST-LAST=OWNER,OWNER…; salvage: merge what is left
		cfg := p.config(words[1] != "copy", args)
		cfg.Accepted = words[1] == "salvage"
		p.m, p.cfg, p.began, now = New(cfg), cfg, at, 0
	case "restart": // AGE of the note, or nothing: there is none; "cautious", if it was written before the pull
		n := p.m.Checkpoint(slices.Contains(args, "cautious"))
		if p.m, p.began, now = New(p.cfg), at, 0; len(args) > 0 {
			p.m.Resume(&n, p.Duration(args[0]))
		}
	case "pulled": // OBJECTS [ERROR]
		var err error
		if len(args) > 1 {
			err = errors.New(strings.Join(args[1:], " "))
		}
		p.m.Pulled(now, p.Number(args[0]), err)
	case "next":
	case "status":
		return p.status()
	default:
		p.T.Fatalf("%q is no event", words[1])
	}
	s := p.m.Next(now)
	switch s.Do {
	case Pull:
		return []string{fmt.Sprintf("pull %v from %s", s.TokenRanges, name(s.From))}
	case Wait:
		return []string{fmt.Sprintf("wait %v: %s", s.After, s.Why)}
	}
	return []string{map[Do]string{Switch: "switch", Finish: "finish"}[s.Do]}
}

func (p *teller) config(merge bool, args []string) Config {
	cfg := Config{Group: p.group(args[0]), Switched: merge}
	for _, arg := range args[1:] {
		what, list, _ := strings.Cut(arg, "=")
		if what == "parts" {
			cfg.Parts = p.Number(list)
			continue
		}
		if what == "sets" {
			for _, set := range strings.Split(list, "/") {
				var groups []foci.Group
				for _, g := range strings.Split(set, ",") {
					groups = append(groups, p.group(g))
				}
				cfg.Sets = append(cfg.Sets, groups)
			}
			continue
		}
		first, last, _ := strings.Cut(what, "-")
		fragment := ring.Fragment{TokenRanges: []ring.TokenRange{{First: uint64(p.Number(first)), Last: uint64(p.Number(last))}}}
		for _, o := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
			fragment.Owners = append(fragment.Owners, ring.Member{Group: p.group(o[:1]), Backend: foci.BackendID{o[1]}})
		}
		cfg.Fragments = append(cfg.Fragments, fragment)
	}
	return cfg
}

func (p *teller) group(s string) foci.Group { return foci.Group(p.Number(s)) }

func name(m ring.Member) string { return strconv.Itoa(int(m.Group)) + string(rune(m.Backend[0])) }

func (p *teller) status() []string {
	s := p.m.Status()
	lines := []string{fmt.Sprintf("%d objects, %d passes", s.Moved, s.Passes)}
	for _, o := range s.Owners {
		line := fmt.Sprintf("%s: %d of %d", name(o.Member), o.Through, o.Fragments)
		if o.Err != nil {
			line += ", " + o.Err.Error()
		}
		lines = append(lines, line)
	}
	return lines
}
