package listing_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/story"
)

// teller plays a story of one listing. A key is written key@time: the time of its
// newest put, key@time+ with an append above it; -key@time when the newest write removed
// it, and key@time> when the backend skips the
// rest of its common prefix after it.
type teller struct {
	*story.Story
	walk  *listing.Walk
	asked *wire.List
	pages []*wire.ListReply // pages has the responses of the groups, in order.

	groups int // of a page
}

func TestStories(t *testing.T) {
	story.Run(t, func(s *story.Story) func([]string) []string { return (&teller{Story: s}).event })
}

func (s *teller) event(words []string) []string {
	s.T.Helper()
	switch words[0] {
	case "list":
		s.walk = listing.New(s.options(words[1:]))
	case "page":
		p := &wire.ListReply{Epoch: epoch}
		for _, w := range words[2:] {
			s.page(p, w)
		}
		if err := listing.Check(p, s.asked); err != nil {
			return []string{"refused: " + err.Error()}
		}
		s.pages = append(s.pages, p)
		return nil
	case "merge":
		s.merge()
	case "found":
		for _, w := range words[1:] {
			k := s.key(w)
			s.walk.Found(k.Key, k.ReplicaState)
		}
	default:
		s.T.Fatalf("an unknown event: %q", words)
	}
	return s.steps()
}

// merge fetches a page from a bare quorum of groups, with one backend each.
func (s *teller) merge() {
	f := newFetch(s.walk, s.asked, ruleOf(slices.Repeat([][]float64{{1}}, 2*s.groups-1)...))
	for i, ask := range slices.Clone(f.Start(0).Asks) {
		f.Answer(0, ask.RequestID, quorum.Answer{Msg: s.pages[i]})
	}
	if again, err := f.Result(); again || err != nil {
		s.T.Fatalf("the page was not accepted: %v", err)
	}
	s.pages = nil
}

func (s *teller) options(words []string) listing.Options {
	o := listing.Options{Bucket: "bucket"}
	for _, w := range words {
		switch name, value, _ := strings.Cut(w, "="); name {
		case "groups":
			s.groups = s.Number(value)
		case "limit":
			o.Limit = s.Number(value)
		case "prefix":
			o.Prefix = value
		case "delimiter":
			o.Delimiter = value
		case "after":
			o.After = value
		case "removed":
			o.Removed = true
		default:
			s.T.Fatalf("an unknown option: %q", w)
		}
	}
	return o
}

// page adds one word to a page.
func (s *teller) page(m *wire.ListReply, word string) {
	switch until, ok := strings.CutPrefix(word, "until="); {
	case ok:
		m.Until = until
	case word == "more":
		m.More = true
	default:
		m.Keys = append(m.Keys, s.key(word))
	}
}

// key reads -key@time>.
func (s *teller) key(word string) wire.Listed {
	word, skips := strings.CutSuffix(word, ">")
	word, appended := strings.CutSuffix(word, "+")
	op := record.OpPut
	word, removed := strings.CutPrefix(word, "-")
	if removed {
		op = record.OpRemove
	}
	name, at, ok := strings.Cut(word, "@")
	if !ok {
		return wire.Listed{Key: name} // nothing at all
	}
	var r replica
	r.hold(name, op, int64(s.Number(at)))
	k := r.keys[name]
	k.Skips = skips
	if appended {
		k.ReplicaState.Count, k.ReplicaState.Sum = 2, record.Hash{1}
	}
	return k
}

// steps are what the listing wants, up to what it must wait for.
func (s *teller) steps() (out []string) {
	for {
		step := s.walk.Next()
		switch {
		case step.Ask != nil:
			s.asked = step.Ask
			s.asked.Epoch = epoch
			after := step.Ask.After
			if p := strings.IndexByte(after, 0xff); p >= 0 {
				after = after[:p] + "…"
			}
			return append(out, fmt.Sprintf("ask prefix=%s delimiter=%s after=%s limit=%d", step.Ask.Prefix, step.Ask.Delimiter, after, step.Ask.Limit))
		case len(step.Read) > 0:
			return append(out, "read "+strings.Join(step.Read, " "))
		case len(step.Items) > 0:
			for _, i := range step.Items {
				line := "item " + i.Key
				if !i.Prefix {
					line += fmt.Sprintf(" of %d", i.ReplicaState.Newest.Time)
				}
				if i.Tag.Content != wire.Untagged {
					line += fmt.Sprintf(", hash %d", i.Tag.Hash[0])
				}
				out = append(out, line)
			}
		default:
			return append(out, "done")
		}
	}
}
