package fssim

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// state is one state of the model, with the time at which it became current.
type state struct {
	at time.Duration
	fs *fsmodel.FS
	// stored holds further states that the store had while this state was current. They arise when unlinks are
	// committed ahead of stalled changes. A read that began before the stalled mount took its lease may see those
	// states.
	stored []*fsmodel.FS
}

// change is a successful call that changed the model.
type change struct {
	call    *call // call is nil if the change drops the locks of an ended session.
	session fsformat.SessionID
	slot    uint64
	apply   func(*fsmodel.FS) error
	before  *fsmodel.FS // before is the model to which the change was last applied.
	state   int         // state is the index of the state that the change produced.

	committed, lost bool
	overtakes       bool          // overtakes reports that the change may be committed before earlier ones.
	settledAt       time.Duration // settledAt is when the change was committed or lost.
	reported        bool          // reported is set once a Sync has failed after the change.
}

func (c *change) pending() bool { return !c.committed && !c.lost }

// session is the state of a mount's session, as derived from the objects in the store.
type session struct {
	committed uint64 // committed is the highest slot that was stored before the session ended.
	ended     bool   // ended reports that the journal was sealed, or that the session became void.
	void      bool   // void reports that the session was recovered or closed.
}

// history holds every state that the model has had, and the changes that lead to the current one.
type history struct {
	sim      *sim
	states   []state
	changes  []*change
	sessions map[fsformat.SessionID]*session
	// generationEnds holds, for each past generation, the index of its last state.
	generationEnds []int
}

func (h *history) last() int { return len(h.states) - 1 }

func (h *history) current() *fsmodel.FS { return h.states[h.last()].fs }

// stateAt returns the index of the state that was current just before a time.
func (h *history) stateAt(t time.Duration) int {
	return max(0, sort.Search(len(h.states), func(i int) bool { return h.states[i].at >= t })-1)
}

// committedAt returns the index of the last state whose changes were all committed or lost before a time.
func (h *history) committedAt(t time.Duration) int {
	for _, c := range h.changes {
		if c.pending() || c.settledAt >= t {
			return min(c.state-1, h.stateAt(t))
		}
	}
	return h.stateAt(t)
}

func (h *history) session(id fsformat.SessionID) *session {
	if h.sessions[id] == nil {
		h.sessions[id] = &session{}
	}
	return h.sessions[id]
}

// hasPending reports whether one of the last few changes belongs to a session and is not committed.
func (h *history) hasPending(id fsformat.SessionID) bool {
	recent := h.changes[max(0, len(h.changes)-5):]
	return slices.ContainsFunc(recent, func(c *change) bool { return c.session == id && c.pending() })
}

// add appends a change and the state that it produced.
func (h *history) add(c *change, after *fsmodel.FS) {
	c.before, c.state = h.current(), len(h.states)
	h.changes = append(h.changes, c)
	h.states = append(h.states, state{at: h.sim.Now, fs: after})
}

// stored updates the history after a change of a journal or a session in the store.
func (h *history) stored(key string, o *object) {
	if key == fsformat.CatalogKey {
		h.noteCatalog(o.data)
	} else if id, ok := parseSession(key); ok {
		if s, _ := fsformat.DecodeSession(o.data); !o.exists || s.State >= fsformat.Recovered {
			h.end(id)
			h.makeVoid(id)
		}
	} else if id, n, ok := parseSlot(key); ok && o.exists {
		switch slot, err := fsformat.DecodeSlot(o.data); {
		case err != nil:
			h.sim.fail("slot %s cannot be decoded: %v", key, err)
		case slot.Seal:
			h.end(id)
		case !h.session(id).ended:
			if n > h.session(id).committed {
				h.sim.noteCarried(&slot)
			}
			h.commit(id, n)
		}
	} else if o.exists && strings.HasPrefix(key, fsformat.PagePrefix) {
		h.sim.checkCarriedStored(key, o.data)
	}
	h.sim.counts.observe(key, o)
}

func parseSession(key string) (fsformat.SessionID, bool) {
	if !strings.HasPrefix(key, fsformat.SessionPrefix) {
		return 0, false
	}
	return fsformat.ParseSessionKey(key)
}

func parseSlot(key string) (id fsformat.SessionID, slot uint64, ok bool) {
	rest, ok := strings.CutPrefix(key, fsformat.JournalPrefix)
	if !ok {
		return 0, 0, false
	}
	first, second, _ := strings.Cut(rest, "/")
	n, _ := strconv.ParseUint(first, 16, 32)
	slot, _ = strconv.ParseUint(second, 16, 64)
	return fsformat.SessionID(n), slot, true
}

func (h *history) commit(id fsformat.SessionID, slot uint64) {
	s := h.session(id)
	s.committed = max(s.committed, slot)
	for _, c := range h.changes {
		if c.session == id && c.slot == slot && c.pending() {
			c.committed, c.settledAt = true, h.sim.Now
		}
	}
}

// end removes the uncommitted changes of a session from the model.
func (h *history) end(id fsformat.SessionID) {
	h.session(id).ended = true
	var fs *fsmodel.FS
	for _, c := range h.changes {
		switch {
		case c.session == id && c.pending():
			h.sim.trace("lost: %v", c.call)
			h.sim.counts.LostChanges++
			c.lost, c.settledAt = true, h.sim.Now
			if fs == nil {
				fs = c.before
			}
		case fs == nil || c.lost:
		case c.session == id && !c.overtakes:
			h.sim.fail("session %d committed %v, but lost an earlier change", id, c.call)
		default:
			c.before, fs = fs, fs.Clone()
			if err := c.apply(fs); err != nil {
				h.sim.fail("%v depends on a change that session %d lost: %v", c.call, id, err)
			}
		}
	}
	if fs != nil {
		h.states = append(h.states, state{at: h.sim.Now, fs: fs})
	}
}

// makeVoid drops the locks of a session that has ended.
func (h *history) makeVoid(id fsformat.SessionID) {
	if s := h.session(id); !s.void {
		s.void = true
		fs := h.current().Clone()
		drop := func(fs *fsmodel.FS) error { fs.DropLocks(uint64(id)); return nil }
		fs.DropLocks(uint64(id))
		h.add(&change{apply: drop, committed: true}, fs)
	}
}

// writtenByZombie reports whether an object belongs to a session that has already been recovered.
func (h *history) writtenByZombie(key string, data []byte) bool {
	switch {
	case strings.HasPrefix(key, fsformat.BlockPrefix):
		b, _ := fsformat.ParseBlockKey(key)
		return h.session(b.Session).void
	case strings.HasPrefix(key, fsformat.PagePrefix):
		id, _ := fsformat.ParsePageKey(key)
		p, _ := fsformat.DecodePage(id, data)
		return p.Born != 0 && h.session(p.Holder).void
	}
	return false
}

// unlinkedFor returns how long ago an inode lost its last name.
func (h *history) unlinkedFor(i ino) time.Duration {
	for _, s := range slices.Backward(h.states) {
		if n := s.fs.Inode(fsmodel.Ino(i)); n == nil || n.Nlink > 0 {
			return h.sim.Now - s.at
		}
	}
	return h.sim.Now
}

// describeObject formats a stored object for the trace.
func describeObject(key string, data []byte) string {
	var v any
	switch id, isPage := fsformat.ParsePageKey(key); {
	case len(data) == 0:
		return ""
	case isPage:
		p, _ := fsformat.DecodePage(id, data)
		return fmt.Sprintf("holder %d, tenure %d, applied %d, born %d, %d rows", p.Holder, p.Tenure, p.Applied, p.Born, len(p.Rows))
	case strings.HasPrefix(key, fsformat.JournalPrefix):
		s, _ := fsformat.DecodeSlot(data)
		var pages []string
		for _, c := range s.Changes {
			pages = append(pages, c.Page.Key())
		}
		return fmt.Sprintf("seal %v, next block %d, pages %v, delayed %x, due %x", s.Seal, s.NextBlock, pages, s.Delayed, s.Due)
	case strings.HasPrefix(key, fsformat.SessionPrefix):
		v, _ = fsformat.DecodeSession(data)
	case strings.HasPrefix(key, fsformat.RecallPrefix):
		v, _ = fsformat.DecodeRecalls(data)
	case strings.HasPrefix(key, fsformat.TrashPrefix):
		g, _ := fsformat.DecodeTrash(data)
		return fmt.Sprintf("%x", g)
	case key == fsformat.FreezeKey:
		v, _ = fsformat.DecodeFreeze(data)
	default:
		return fmt.Sprintf("%d bytes", len(data))
	}
	return fmt.Sprintf("%+v", v)
}
