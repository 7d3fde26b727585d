package feed

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Layout is the part of a layout that a round needs. It must be immutable, because later rounds compare layouts.
type Layout interface {
	// Backends returns all backends of a group, including those that receive or give up token ranges.
	Backends(g foci.Group) []Backend
	// Owner returns the backend of a group that owns a record.
	Owner(g foci.Group, c *wire.Changed) foci.BackendID
	// Owned returns the token ranges that a backend owns in a group.
	Owned(g foci.Group, b foci.BackendID) []wire.TokenRange
	// Covers reports whether every token range has enough owners in the given groups. The need argument is the required
	// number. An owner is counted only if the counts function returns true for that owner.
	Covers(groups []foci.Group, need int, counts func(foci.Group, foci.BackendID) bool) bool
	// Switched reports whether owners may have changed after epoch e.
	Switched(e foci.Epoch) bool
	// SwitchedTwice reports whether the owner of some token may have changed in more than one layout after epoch e.
	SwitchedTwice(e foci.Epoch) bool
}

// Backend is a backend in a [Layout].
type Backend struct {
	ID   foci.BackendID
	Owns bool // Owns reports whether the backend owns a token range.
}

// Filter selects the records of a feed, as in [wire.Changes].
type Filter struct {
	Bucket, Prefix string
	Locks          bool
}

// Batch is the result of a round.
type Batch struct {
	Changes []wire.Changed
	// Through is a wall clock time. Except for gaps, the feed has reported every change that a quorum acknowledged
	// before that time. Changes that began before the feed's start are excluded.
	Through int64
	Gap     bool // Gap reports that changes may be missing.
	More    bool // More reports that a backend has unread records.
}

// Follower is the state of a feed between rounds.
type Follower struct {
	filter Filter
	cursor Cursor // cursor holds the positions at which reading continues. The saved positions may be earlier.
	open   []*openRecord
	recent recentSet
	trails map[foci.Group]*trail // trails has an entry for each group of the last round.
	// shortSince is when the follower first found a token range with too few usable owners, or zero. An owner is usable
	// if it is drained and not suspect.
	shortSince time.Duration
}

// Start returns a follower whose first successful round finds the ends of the logs.
func Start(f Filter) *Follower { return &Follower{filter: f} }

// Resume returns a follower that continues from a saved cursor.
func Resume(f Filter, c *Cursor) *Follower {
	return &Follower{filter: f, cursor: c.clone()}
}

// Started reports whether the follower has a cursor.
func (f *Follower) Started() bool { return f.cursor.Through != 0 }

// Unsettled returns the number of records that have been read and are not settled.
func (f *Follower) Unsettled() int { return len(f.open) }

// Cursor returns the cursor that covers all batches so far.
func (f *Follower) Cursor() Cursor {
	c := f.cursor.clone()
	if mutant.On(mutant.CursorPassesOpen) {
		return c
	}
	pins := f.pins()
	for i := range c.Groups {
		for j := range c.Groups[i].Backends {
			k := &c.Groups[i].Backends[j]
			if p, ok := pins[source{c.Groups[i].Group, k.Backend}]; ok {
				k.Log, k.Spent = p.from, false
			}
		}
	}
	return c
}

// source identifies one log.
type source struct {
	group   foci.Group
	backend foci.BackendID
}

// pin is the page of a log that listed an open record.
type pin struct {
	source
	from wire.LogCursor
}

// pins returns the earliest page of each log that has an open record, and the number of the log's open records. The
// follower adds pages in log order, and drops a log's pins when it reads that log from the start again.
func (f *Follower) pins() map[source]pinned {
	all := map[source]pinned{}
	for _, o := range f.open {
		for _, p := range o.pins {
			first, ok := all[p.source]
			if !ok || p.from.Next < first.from.Next {
				first.from = p.from
			}
			first.records++
			all[p.source] = first
		}
	}
	return all
}

type pinned struct {
	from    wire.LogCursor
	records int
}

// follow makes the cursor list the given groups and their backends. A new backend is read from the start of its log.
func (f *Follower) follow(groups []foci.Group, l Layout) {
	var all []GroupCursor
	trails := make(map[foci.Group]*trail, len(groups))
	for _, id := range slices.Sorted(slices.Values(groups)) {
		g := GroupCursor{Group: id}
		if i := slices.IndexFunc(f.cursor.Groups, func(g GroupCursor) bool { return g.Group == id }); i >= 0 {
			g = f.cursor.Groups[i]
		}
		trails[id] = f.trails[id]
		if trails[id] == nil {
			trails[id] = newTrail(&g)
		}
		former := make(map[foci.BackendID]BackendCursor, len(g.Backends))
		for _, k := range g.Backends {
			former[k.Backend] = k
		}
		g.Backends = nil
		for _, b := range l.Backends(id) {
			g.Backends = append(g.Backends, BackendCursor{Backend: b.ID, Log: former[b.ID].Log, Spent: former[b.ID].Spent && !b.Owns})
			delete(former, b.ID)
		}
		for _, k := range former {
			g.Shrunk = g.Shrunk || !k.Spent
		}
		all = append(all, g)
	}
	f.cursor.Groups, f.trails = all, trails
}

// recordKey identifies a record.
type recordKey struct {
	key     string
	version foci.Version
	lock    bool
}

func keyOf(c *wire.Changed) recordKey { return recordKey{c.Key, c.Record, c.Kind == wire.ChangeLock} }

// recentSet holds the versions of recently settled records. The follower then needs no request when another replica's
// log lists the same record.
type recentSet struct {
	current, previous map[recordKey]struct{}
	bytes             int // bytes estimates the memory of current.
	clearedAt         time.Duration
}

const (
	maxRecentBytes = 2 << 20
	recentOverhead = 64
	// recentAge limits how long a record is remembered. The same erasure can be stored again after its object was destroyed.
	recentAge = time.Minute
)

func (s *recentSet) expire(now time.Duration) {
	if now-s.clearedAt >= recentAge {
		*s = recentSet{clearedAt: now}
	}
}

func (s *recentSet) has(k recordKey) bool {
	_, inCurrent := s.current[k]
	_, inPrevious := s.previous[k]
	return inCurrent || inPrevious
}

func (s *recentSet) add(k recordKey) {
	if s.current == nil || s.bytes > maxRecentBytes {
		s.previous, s.current, s.bytes = s.current, map[recordKey]struct{}{}, 0
	}
	s.current[k] = struct{}{}
	s.bytes += len(k.key) + recentOverhead
}
