package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// LogMerge reads one page of an object's complete log, including history, as the union of a
// quorum's logs. A single group may lack any transaction, but the union has every acknowledged
// one, including voids. Different pages may come from different quorums.
type LogMerge struct {
	op
	id     foci.ID
	from   foci.Version
	groups fanOut
	pages  []groupPage
	found  MergedPage
}

// groupPage is one group's page of its log.
type groupPage struct {
	group    foci.Group
	unmerged []wire.FetchedEntry // entries that have not been merged yet
	more     bool
}

// MergedPage is a page of the union of logs.
type MergedPage struct {
	Entries []MergedEntry // oldest first
	More    bool
	Next    foci.Version // where the next page begins; valid only if More is set
	Since   foci.Version // older transactions may be missing, because some group reclaimed them
	firsts  []first
}

// first identifies the oldest transaction in a group's page. It is zero if the page is empty.
type first struct {
	group   foci.Group
	version foci.Version
}

// MergedEntry is a transaction and the groups that hold it. If the transaction voids a
// version, Meta starts with that version.
type MergedEntry struct {
	wire.FetchedEntry
	Holders []foci.Group
}

// NewLogMerge returns the machine for the page that begins at a version.
func NewLogMerge(cfg Config, id foci.ID, from foci.Version) *LogMerge {
	return &LogMerge{op: op{cfg: cfg}, id: id, from: from}
}

// Start implements [Machine].
func (s *LogMerge) Start(now time.Duration) Out {
	s.pages, s.found = nil, MergedPage{}
	s.groups.start(&s.op, now, s, s.cfg.Plan.Groups, s.cfg.needs())
	return s.output()
}

// Answer handles the result of a replica request.
func (s *LogMerge) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := s.observe(request, &a)
	if !current || s.done || s.awaiting != 0 || s.stale(&a) {
		return s.output()
	}
	s.groups.answered()
	failed := s.add(g, &a)
	if failed != nil {
		s.fail(g, &a, failed)
	}
	switch need := s.cfg.needs(); {
	case len(s.pages) >= need:
		s.merge()
		s.finish(nil)
	case failed != nil && s.groups.hasUnasked():
		s.groups.askNext(&s.op, now)
	case len(s.pages)+s.groups.open < need:
		s.finish(s.noQuorum(len(s.pages)))
	}
	return s.output()
}

// Wake must be called at the time in Out.Wake.
func (s *LogMerge) Wake(now time.Duration) Out {
	switch {
	case s.done:
	case s.expired(now):
		s.finish(s.noQuorum(len(s.pages)))
	default:
		s.groups.hedge(&s.op, now)
	}
	return s.output()
}

// Replan switches to a newer layout and reads the page again.
func (s *LogMerge) Replan(now time.Duration, p Plan) Out {
	if s.replan(p) {
		return s.Start(now)
	}
	return s.output()
}

// Result returns the page after Out.Done.
func (s *LogMerge) Result() (MergedPage, error) { return s.found, s.err }

func (s *LogMerge) request(_ time.Duration, to wire.Target) codec.Message {
	return &wire.Fetch{Target: to, ID: s.id, From: s.from, Limit: wire.MaxFetchEntries}
}

// add validates a group's page.
func (s *LogMerge) add(g foci.Group, a *Answer) error {
	m, ok := a.Msg.(*wire.FetchReply)
	switch {
	case a.Err != nil:
		return a.Err
	case !ok || m.Epoch != s.cfg.Plan.Epoch:
		return foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T) or is not for layout epoch %d", g, a.Msg, s.cfg.Plan.Epoch)
	case m.More && len(m.Entries) == 0:
		return foci.Errorf(foci.Protocol, "group %d: the replica returned an empty log page that is not the last page", g)
	}
	for i := range m.Entries {
		if v := m.Entries[i].Version; v.Less(s.from) || i > 0 && !m.Entries[i-1].Version.Less(v) {
			return foci.Errorf(foci.Protocol, "group %d: the replica returned log entries out of order at version %v", g, v)
		}
	}
	f := first{group: g}
	if len(m.Entries) > 0 {
		f.version = m.Entries[0].Version
	}
	if s.found.Since.Less(m.Since) {
		s.found.Since = m.Since
	}
	s.found.firsts = append(s.found.firsts, f)
	s.pages = append(s.pages, groupPage{g, m.Entries, m.More})
	return nil
}

// merge builds the union of the pages. If some groups' logs continue beyond their pages, merge stops where the first of
// those pages ends.
func (s *LogMerge) merge() {
	for {
		var first *wire.FetchedEntry
		for i := range s.pages {
			p := &s.pages[i]
			if len(p.unmerged) == 0 && p.more {
				s.found.More = true
				return
			}
			if len(p.unmerged) > 0 && (first == nil || p.unmerged[0].Version.Less(first.Version)) {
				first = &p.unmerged[0]
			}
		}
		if first == nil {
			return
		}
		e := MergedEntry{FetchedEntry: *first}
		for i := range s.pages {
			if p := &s.pages[i]; len(p.unmerged) > 0 && p.unmerged[0].Version == e.Version {
				p.unmerged = p.unmerged[1:]
				e.Holders = append(e.Holders, p.group)
			}
		}
		s.found.Entries = append(s.found.Entries, e)
		s.found.Next = e.Version.Next()
	}
}

func (s *LogMerge) output() Out {
	s.wakeAt(s.groups.nextHedge(&s.op))
	return s.take()
}
