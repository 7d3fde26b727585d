package quorum

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// whole votes with the content of the object.
func (s *story) whole(what string, r *record.Record) {
	s.t.Helper()
	s.answer(what, Answer{Msg: &wire.QueryReply{Epoch: s.epoch, ReplicaState: replicaStateOf(*r), Inline: true, Entry: r.Entry}, Body: r.Payload})
}

// TestContentComesWithTheVote: the others agree before the content is there. It is not fetched
// a second time, unless the group that sends it fails, has another, or sends nothing.
func TestContentComesWithTheVote(t *testing.T) {
	old := rec(record.OpPut, 50, "old")
	for what, is := range map[string]struct {
		then    func(s *story)
		inline  bool
		holders []foci.Group
	}{
		"it comes":             {func(s *story) { s.whole("query 1", &base) }, true, []foci.Group{1, 2, 3}},
		"late, but it arrives": {func(s *story) { s.arriving(minContentWait); s.going(); s.whole("query 1", &base) }, true, []foci.Group{1, 2, 3}},
		"nothing arrives":      {func(s *story) { s.passes(minContentWait) }, false, []foci.Group{2, 3}},
		"the group fails":      {func(s *story) { s.fails("query 1", foci.Corrupt) }, false, []foci.Group{2, 3}},
		"it is an older one":   {func(s *story) { s.whole("query 1", &old) }, false, []foci.Group{2, 3}},
		"it arrives for ever": {func(s *story) {
			for range maxContentExtensions {
				s.arriving(minContentWait)
				s.going()
			}
			s.arriving(minContentWait)
		}, false, []foci.Group{2, 3}},
	} {
		t.Run(what, func(t *testing.T) {
			r, s := read(t, func(c *Config) { c.LeastAwaited, c.Deadline = 1, 100*deadline })
			s.passes(hedge)
			s.asks("query 1", "query 2", "query 3")
			s.state("query 2", replicaStateOf(base))
			s.state("query 3", replicaStateOf(base))
			s.going()
			is.then(s)
			s.asks()
			s.found(r, is.holders, base)
			if f, _ := r.Result(); f.Inline != is.inline || f.Inline && !slices.Equal(f.Payload, base.Payload) {
				t.Errorf("content: %v, %q", f.Inline, f.Payload)
			}
		})
	}
}

// TestLittleContentIsNotAwaited, nor is what no vote carries.
func TestLittleContentIsNotAwaited(t *testing.T) {
	for what, held := range map[string][]record.Record{"little": {base}, "appends": {base, late}} {
		_, s := read(t, func(c *Config) {
			if what == "appends" {
				c.LeastAwaited = 1
			}
		})
		s.passes(hedge)
		s.state("query 2", replicaStateOf(held...))
		s.state("query 3", replicaStateOf(held...))
		s.ended()
	}
}
