package listing

import (
	"math"
	"slices"
	"sort"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Backend is one backend of a group.
type Backend struct {
	ID    foci.BackendID
	Share float64 // Share is the fraction of the group's ring that the backend owns, from 0 to 1.
	// Owns reports whether the backend owns a key in the request's layout. Nil means that it owns all keys.
	Owns func(key string) bool
}

// Gather fetches one page from all backends of one group.
//
// Keys are placed by their hash, so each backend holds about its share of any page. The first round
// asks each backend for that share plus slack. The merged page ends at the lowest key at which a
// response was cut off. If the page is then too short, another round requests more keys from the
// backends whose responses ended too early. Such a request is called a refill.
//
//  1. A refill starts where the backend's last response ended, so the joined responses have no gap.
//  2. Every request is sent after the page was requested, and no key is kept for a later page.
//  3. The page covers at least as many entries as the request's limit, unless the keys run out or
//     a backend cuts its response short. An entry is a key or a common prefix.
//  4. A page takes at most [MaxRounds] rounds, and at most [wire.MaxListed] keys from each backend.
//
// Only the cost depends on the shares. A wrong share causes refills, but never a wrong result.
//
// A Gather shares no memory with its Walk, so each group can use a goroutine of its own.
type Gather struct {
	q       wire.List
	sources []source
	index   map[foci.BackendID]int // index holds each backend's position in sources.
	rounds  int
}

// MaxRounds is the maximum number of rounds of requests for one page of one group.
const MaxRounds = 3

// source is the progress of one backend.
type source struct {
	page    Page    // page joins the backend's responses. Its ListReply is nil before the first response.
	density float64 // density is the expected fraction of the entries for which the backend returns a key.
	limit   int     // limit is the number of keys in the first request.
	stopped bool    // stopped reports that the backend returned fewer keys than requested.
}

// Gather prepares the requests of an Ask step for one group. The caller passes a copy of the step's
// request, with the epoch and the group filled in.
func (w *Walk) Gather(q wire.List, backends []Backend) *Gather {
	l := w.level()
	g := &Gather{q: q, sources: make([]source, len(backends)), index: make(map[foci.BackendID]int, len(backends))}
	densest := 0.0
	for i, b := range backends {
		if b.Share == 0 { // The backend is joining or leaving, and may hold copies of moving keys.
			b.Share = 1 / float64(len(backends))
		}
		g.index[b.ID] = i
		g.sources[i] = source{page: Page{Group: q.Group, Backend: b.ID, Owns: b.Owns}, density: max(b.Share, l.density[b.ID])}
		densest = max(densest, g.sources[i].density)
	}
	// One response holds at most MaxListed keys, so the densest backend limits the size of the page.
	entries := max(float64(q.Limit), min(w.wanted(l), wire.MaxListed/densest))
	least := 0
	if q.Delimiter != "" {
		// Every backend may return a key for every common prefix. With this minimum, a listing of only a
		// few common prefixes takes one round.
		least = min(int(q.Limit), max(fewKeys, wire.MaxListed/max(1, len(backends))))
	}
	for i := range g.sources {
		s := &g.sources[i]
		s.limit = min(max(quota(entries, s.density), least), wire.MaxListed)
	}
	return g
}

// wanted estimates how many entries the next page should cover. The result exceeds one response if
// the listing is long or has many removed keys, because a group of many backends can return that
// many entries in one round.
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

// Next returns the requests of the next round, or none if the page is complete. The caller must pass
// the response to each request to [Gather.Reply] before it calls Next again.
func (g *Gather) Next() (requests []wire.List) {
	switch g.rounds++; {
	case g.rounds == 1:
		for i := range g.sources {
			requests = append(requests, g.request(&g.sources[i], g.q.After, g.sources[i].limit))
		}
	case g.rounds <= MaxRounds && slices.ContainsFunc(g.sources, g.refillable):
		requests = g.refills()
	}
	return requests
}

func (g *Gather) request(s *source, after string, limit int) wire.List {
	q := g.q
	q.Backend, q.After, q.Limit = s.page.Backend, after, uint32(limit)
	return q
}

// refillable reports whether another request to the backend could lengthen the page.
func (g *Gather) refillable(s source) bool {
	return s.page.More && !s.stopped && len(s.page.Keys) < int(g.q.Limit)
}

// refills returns a request for each backend whose keys end before the page has enough entries.
func (g *Gather) refills() (requests []wire.List) {
	entries := g.entries()
	reach := make([]int, len(g.sources)) // the number of known entries that each backend has covered
	goal := int(g.q.Limit)
	for i, s := range g.sources {
		if reach[i] = math.MaxInt; s.page.More {
			end := s.page.end(g.q.Prefix, g.q.Delimiter)
			reach[i] = sort.Search(len(entries), func(k int) bool { return entries[k] > end })
		}
		if !g.refillable(s) && reach[i] < goal {
			goal = reach[i] // The page cannot extend past this backend.
		}
	}
	covered := slices.Min(reach)
	for i := range g.sources {
		s := &g.sources[i]
		if reach[i] >= goal {
			continue
		}
		// The last round asks for every missing entry, which is enough for any distribution.
		limit := int(g.q.Limit) - reach[i]
		if g.rounds < MaxRounds && covered > 0 {
			limit = quota(float64(limit), g.observed(s, entries[covered-1], covered))
		}
		limit = min(limit, int(g.q.Limit)-len(s.page.Keys))
		requests = append(requests, g.request(s, s.page.end(g.q.Prefix, g.q.Delimiter), limit))
	}
	return requests
}

// observed estimates a backend's density from the entries that all backends have covered. The last
// argument is the highest of those entries. The estimate includes two standard errors, because the
// sample may be small.
func (g *Gather) observed(s *source, last string, covered int) float64 {
	own := float64(sort.Search(len(s.page.Keys), func(k int) bool { return g.entryOf(s.page.Keys[k].Key) > last }))
	return max(s.density, (own+2*math.Sqrt(own))/float64(covered))
}

// entries returns the distinct entries of all responses, in order.
func (g *Gather) entries() (all []string) {
	for i := range g.sources {
		keys := g.sources[i].page.Keys
		for k := range keys {
			all = append(all, g.entryOf(keys[k].Key))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// entryOf returns the key's common prefix, or the key if it has none.
func (g *Gather) entryOf(key string) string {
	if p, ok := CommonPrefix(key, g.q.Prefix, g.q.Delimiter); ok {
		return p
	}
	return key
}

// Reply supplies the response to a request from [Gather.Next]. If the response fails [Check], Reply
// returns the error, and the caller must abandon the Gather.
func (g *Gather) Reply(asked *wire.List, m *wire.ListReply) error {
	if err := Check(m, asked); err != nil {
		return err
	}
	s := &g.sources[g.index[asked.Backend]]
	s.stopped = len(m.Keys) < int(asked.Limit)
	joined := *m
	if s.page.ListReply != nil {
		joined.Keys = slices.Concat(s.page.Keys, m.Keys)
	}
	s.page.ListReply = &joined
	return nil
}

// Pages returns one page for each backend. Call it after [Gather.Next] has returned no requests.
func (g *Gather) Pages() []Page {
	pages := make([]Page, len(g.sources))
	for i := range g.sources {
		pages[i] = g.sources[i].page
	}
	return pages
}

// learn records the statistics of the merged page in l.queue, which size the requests for the next
// page. The count argument is the number of items that the walk has produced so far.
func (l *level) learn(pages []Page, groups, count int) {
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
	total := 0.0
	for _, p := range pages {
		own := sort.Search(len(p.Keys), func(k int) bool { return !l.last && p.Keys[k].Key > l.startKey })
		l.density[p.Backend] = min(1, float64(own)/float64(l.entries))
		total += l.density[p.Backend]
	}
	l.overlaps = total > minOverlap*float64(groups)
}

// Hint holds the fraction of a page's entries that each backend returned. A Hint is never modified.
type Hint map[foci.BackendID]float64

// minOverlap is the threshold for keeping a [Hint]. The overlap is the average number of a group's
// backends that return the same entry. The slack of [quota] covers a smaller overlap.
const minOverlap = 1.1

// Hint returns the value of [Options.Hint] for a later listing. It returns nil unless the latest page
// had common prefixes with keys on several backends. Without a hint, such a page takes two rounds.
func (w *Walk) Hint() Hint {
	if !w.outer.overlaps {
		return nil
	}
	return w.outer.density
}
