package listing

import (
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// gather decides how many keys each backend returns for one page.
//
// Keys are placed by their hash, so each backend holds about its share of any page. The first round
// asks each backend for that share plus slack. The merged page ends at the lowest key at which a
// response was cut off. If the page is then too short, another round requests more keys from the
// backends whose responses ended too early. Such a request is called a refill.
//
//  1. A refill starts where the backend's last response ended, so the joined responses have no gap.
//  2. Every request is sent after the page was requested, and no key is kept for a later page.
//  3. The page covers at least as many entries as the request's limit. It can be shorter if the keys run out, if a
//     backend cuts its response short, or if a backend stops responding. An entry is a key or a common prefix.
//  4. A page takes at most [MaxRounds] rounds, and at most [wire.MaxListed] keys from each backend.
//
// Only the cost depends on the shares. A wrong share causes refills, but never a wrong result.
type gather struct {
	q       wire.List
	sources []*source // sources lists the backends whose responses form the page.
	rounds  int
}

// MaxRounds is the maximum number of requests that a [Fetch] makes for one backend's part of a page.
const MaxRounds = 3

// source is the progress of one backend.
type source struct {
	ring.Member
	*wire.ListReply // ListReply joins the backend's responses. It is nil before the first response.

	coverage ring.Coverage
	describe wire.Share
	share    float64 // share is the fraction of the group's ring that the backend owns.
	density  float64 // density is the expected fraction of the entries for which the backend returns a key.
	limit    int     // limit is the number of keys in the next request.
	slow     bool    // slow reports that the backend is down, or was slow or failed for an earlier page.
	asked    bool
	failed   bool // failed reports that the latest request has failed.
	stopped  bool // stopped reports that the backend returned fewer keys than requested.
}

func (s *source) hasResponded() bool { return s.ListReply != nil }
func (s *source) mayRespond() bool   { return !s.failed }
func (s *source) isExpected() bool   { return s.hasResponded() || s.asked && !s.failed && !s.slow }

// size sets the limits of the first requests to the backends of one group.
func (w *Walk) size(q *wire.List, backends []*source) {
	l := w.level()
	densest := 0.0
	for _, s := range backends {
		s.density = max(s.share, l.density[s.Backend])
		densest = max(densest, s.density)
	}
	// One response holds at most MaxListed keys, so the densest backend limits the size of the page.
	entries := max(float64(q.Limit), min(w.wanted(l), wire.MaxListed/densest))
	least := 0
	if q.Delimiter != "" {
		// Every backend may return a key for every common prefix. With this minimum, a listing of only a
		// few common prefixes takes one round.
		least = min(int(q.Limit), max(fewKeys, wire.MaxListed/max(1, len(backends))))
	}
	for _, s := range backends {
		s.limit = min(max(quota(entries, s.density), least), wire.MaxListed)
	}
}

// wanted estimates how many entries the next page should cover. The result is more than one response can hold if the
// listing is long or has many removed keys, because a group of many backends can return that many entries in one round.
func (w *Walk) wanted(l *level) float64 {
	var items int
	switch {
	case w.inner != nil:
		items = 1
	case w.o.Limit > 0:
		items = w.o.Limit - w.count
	case w.count < wire.MaxListed: // Many callers set no limit, but stop after one page.
		items = wire.MaxListed - w.count
	default:
		items = growth * w.count
	}
	shown := w.count - l.countBefore
	switch {
	case l.entries == 0:
		return float64(items)
	case shown == 0:
		return float64(max(items, growth)) * float64(l.entries)
	}
	return float64(items) * float64(l.entries) / float64(shown)
}

// growth is the factor by which pages grow in a long listing or a long run of removed keys.
const growth = 4

// quota returns how many keys to request from a backend so that its response covers the given
// number of entries. The backend's number of keys among those entries is binomially distributed.
// With a slack of 3.5 standard deviations and 3 keys, fewer than 1 in 2,000 requests need a refill.
func quota(entries, density float64) int {
	density = min(density, 1)
	mean := entries * density
	return int(math.Ceil(min(entries, mean+3.5*math.Sqrt(mean*(1-density))+3)))
}

// refillable reports whether another request to the backend could lengthen the page.
func (g *gather) refillable(s *source) bool {
	return s.More && !s.stopped && !s.failed && len(s.Keys) < int(g.q.Limit)
}

// refills begins a round. It returns the backends whose responses end too early to give the page enough entries, and
// sets their limits.
func (g *gather) refills() (short []*source) {
	g.rounds++
	if g.rounds > MaxRounds || !slices.ContainsFunc(g.sources, g.refillable) {
		return nil
	}
	entries := g.entries()
	reach := make([]int, len(g.sources)) // the number of known entries that each backend has covered
	goal := int(g.q.Limit)
	for i, s := range g.sources {
		if reach[i] = math.MaxInt; s.More {
			end := s.end(&g.q)
			reach[i] = sort.Search(len(entries), func(k int) bool { return entries[k] > end })
		}
		if !g.refillable(s) && reach[i] < goal {
			goal = reach[i] // The page cannot extend past this backend.
		}
	}
	covered := slices.Min(reach)
	for i, s := range g.sources {
		if reach[i] >= goal {
			continue
		}
		// The last round asks for every missing entry, which is enough for any distribution.
		limit := int(g.q.Limit) - reach[i]
		if g.rounds < MaxRounds && covered > 0 {
			limit = quota(float64(limit), g.observed(s, entries[covered-1], covered))
		}
		s.limit = min(limit, int(g.q.Limit)-len(s.Keys))
		short = append(short, s)
	}
	return short
}

// observed estimates a backend's density from the entries that all backends have covered. The argument named "last" is
// the highest of those entries. The estimate includes two standard errors, because the sample may be small.
func (g *gather) observed(s *source, last string, covered int) float64 {
	own := float64(sort.Search(len(s.Keys), func(k int) bool { return g.entryOf(s.Keys[k].Key) > last }))
	return max(s.density, (own+2*math.Sqrt(own))/float64(covered))
}

// entries returns the distinct entries of all responses, in order.
func (g *gather) entries() []string {
	all := make(map[string]struct{}, g.q.Limit)
	for _, s := range g.sources {
		for k := range s.Keys {
			all[g.entryOf(s.Keys[k].Key)] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// entryOf returns the key's common prefix, or the key if it has none.
func (g *gather) entryOf(key string) string {
	if p, ok := CommonPrefix(key, g.q.Prefix, g.q.Delimiter); ok {
		return p
	}
	return key
}

// add validates a response, and joins it to the backend's earlier responses.
func (s *source) add(asked *wire.List, response codec.Message) error {
	m, ok := response.(*wire.ListReply)
	if !ok {
		return foci.Errorf(foci.Protocol, "the response does not match the request")
	}
	if err := Check(m, asked); err != nil {
		return err
	}
	s.stopped = len(m.Keys) < int(asked.Limit)
	joined := *m
	if s.hasResponded() {
		joined.Keys = slices.Concat(s.Keys, m.Keys)
	}
	s.ListReply = &joined
	return nil
}

// learn records the statistics of the merged page in l.queue, which size the requests for the next
// page. The count argument is the number of items that the walk has produced so far.
func (l *level) learn(pages []*source, count int) {
	l.entries, l.countBefore, l.density, l.overlaps = 0, count, nil, false
	for i := range l.queue {
		if p := l.queue[i].prefix; p == "" || i == 0 || p != l.queue[i-1].prefix {
			l.entries++
		}
	}
	if l.entries < fewKeys {
		return
	}
	l.density = make(Hint, len(pages))
	total, groups := 0.0, 0.0
	for _, p := range pages {
		own := sort.Search(len(p.Keys), func(k int) bool { return !l.last && p.Keys[k].Key > l.startKey })
		l.density[p.Backend] = min(1, float64(own)/float64(l.entries))
		total, groups = total+l.density[p.Backend], groups+p.share
	}
	l.overlaps = total > minOverlap*groups
}

// Hint holds the fraction of a page's entries that each backend returned. A Hint is never modified.
type Hint map[foci.BackendID]float64

// minOverlap is the threshold for keeping a [Hint]. The overlap is the average number of a group's backends that return
// the same entry. Below this threshold, the slack in [quota] is enough, and no hint is needed.
const minOverlap = 1.1

// Hint returns the value of [Options.Hint] for a later listing. It returns nil unless the latest page
// had common prefixes with keys on several backends. Without a hint, such a page takes two rounds.
func (w *Walk) Hint() Hint {
	if !w.outer.overlaps {
		return nil
	}
	return w.outer.density
}
