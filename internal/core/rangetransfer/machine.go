package rangetransfer

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// The limits of a move.
const (
	little     = 1000 // objects: a pass that brings no more is the last one
	share      = 100  // so is one that brings no more than this part of all that was brought
	mostPasses = 10   // also if none of them was like the one before
	fresh      = time.Minute

	minBackoff = time.Second
	maxBackoff = 30 * time.Second
)

// Config is one move.
type Config struct {
	Group foci.Group // of the backend that takes over
	// Pieces are what is taken over, cut where owners differ. Owners are those before the
	// move, at most one a group; in Group it is absent when its content is lost.
	Pieces   []ring.Piece
	Sets     [][]foci.Group // the groups of each kind of bucket that contain Group
	Switched bool           // the backend owns the pieces already: it merges; else it copies
	Accepted bool           // what only lost owners have is given up: those that are left are enough
	// Parts is into how many parts the pieces are cut, about: a pull that is interrupted loses
	// what it had of one. 0: pieces stay whole, and a pull takes all that an owner has.
	Parts int
	// ShortSeal is a mutant: the backend merges one old owner fewer than it must.
	ShortSeal bool
}

// Do is what the shell is to do.
type Do uint8

// What the shell is to do.
const (
	Wait   Do = iota // for Step.After, then ask again
	Pull             // bring Step.Arcs from Step.From, then call Pulled
	Switch           // propose that the backend owns the pieces
	Finish           // make what was brought durable, then propose that the move is done
)

// Step is what is next.
type Step struct {
	Do    Do
	From  ring.Member   // of Pull
	Arcs  []ring.Arc    // of Pull; ascending
	Why   string        // of Wait: what is missing, for people
	After time.Duration // of Wait
}

// Machine is the state of a move at the backend that takes over.
type Machine struct {
	cfg     Config
	pieces  []piece
	sources []source
	pulling Step          // under way; Do is Wait if there is none
	covers  []int         // the pieces of pulling
	since   time.Duration // when it began
	grasp   int           // how many pieces a pull takes at most
	moved   int           // objects brought
	inPass  int           // of them in the present pass
	before  int           // of them in the one before
	passes  int           // that have ended
	passed  time.Duration // when the last one did
	ready   bool          // the last pass brought little
}

// piece is a piece, or a part of one, with the sources that have it.
type piece struct {
	arcs    []ring.Arc
	sources []int
	through []bool // by index of sources: pulled in this pass
}

// source is an old owner.
type source struct {
	ring.Member
	failures int // since the last success
	retry    time.Duration
	err      error
}

// New makes the machine of a move. It begins at once, at time 0.
func New(cfg Config) *Machine {
	m := &Machine{cfg: cfg, grasp: 1}
	index := map[ring.Member]int{}
	for _, part := range cut(cfg.Pieces, cfg.Parts) {
		p := piece{arcs: part.Arcs}
		for _, o := range part.Owners {
			s, ok := index[o]
			if !ok {
				s = len(m.sources)
				index[o] = s
				m.sources = append(m.sources, source{Member: o})
			}
			p.sources = append(p.sources, s)
		}
		p.through = make([]bool, len(p.sources))
		m.pieces = append(m.pieces, p)
	}
	if cfg.Parts == 0 {
		m.grasp = len(m.pieces)
	}
	return m
}

// Next returns what to do. It returns the same Pull until [Machine.Pulled] ends it.
func (m *Machine) Next(now time.Duration) Step {
	if m.pulling.Do == Pull {
		return m.pulling
	}
	if m.ready && now-m.passed > fresh { // the switch waits for another move
		m.begin()
	}
	for !m.ready {
		best, open := m.choose(now)
		if best >= 0 {
			return m.pull(now, best)
		}
		if open {
			return m.wait(now)
		}
		if m.cfg.Switched {
			return Step{Do: Finish}
		}
		m.endPass(now)
	}
	return Step{Do: Switch}
}

// Pulled ends the Pull that Next returned. It brought moved objects. If err is nil, all
// that the old owner had when the pull began is here now; else another owner is tried,
// and this one again later.
func (m *Machine) Pulled(now time.Duration, moved int, err error) {
	if m.pulling.Do != Pull {
		return
	}
	from := slices.IndexFunc(m.sources, func(s source) bool { return s.Member == m.pulling.From })
	m.pulling = Step{}
	if m.cfg.Parts > 0 {
		m.adapt(now-m.since, err)
	}
	m.moved += moved
	m.inPass += moved
	s := &m.sources[from]
	if s.err = err; err != nil {
		s.retry = now + min(minBackoff<<min(s.failures, 10), maxBackoff)
		s.failures++
		return
	}
	s.failures = 0
	for _, i := range m.covers {
		p := &m.pieces[i]
		p.through[slices.Index(p.sources, from)] = true
	}
}

// begin begins another pass.
func (m *Machine) begin() {
	m.ready, m.before, m.inPass = false, m.inPass, 0
	for i := range m.pieces {
		clear(m.pieces[i].through)
	}
}

// endPass ends a pass of copying, and begins another one unless it was a later one and
// brought little, or as much as the one before: then objects are written as fast as they are
// copied, and more passes do not help. If the first one brought little, and soon, the next one
// goes on from it: the backend had copied before, and its node may not live for long.
func (m *Machine) endPass(now time.Duration) {
	quiet, soon := m.inPass <= max(little, m.moved/share), now-m.passed <= fresh
	m.passes++
	m.passed = now
	steady := m.passes > 2 && m.inPass > m.before/2 && m.inPass < 2*m.before
	switch {
	case quiet && m.passes > 1, steady, m.passes >= mostPasses:
		m.ready = true
	case !quiet || !soon:
		m.begin()
	}
}

// choose returns the source to pull from, or -1 if none can be asked now. open reports
// whether any piece needs another source. The old owner in the backend's own group comes
// first, for it has the objects of all buckets; then the one that has most pieces.
func (m *Machine) choose(now time.Duration) (best int, open bool) {
	gives := make([]int, len(m.sources))
	for i := range m.pieces {
		p := &m.pieces[i]
		for _, set := range m.cfg.Sets {
			open = open || m.lacks(p, set) > 0
		}
		for k, s := range p.sources {
			if m.helps(p, k) {
				gives[s]++
			}
		}
	}
	best = -1
	for i := range m.sources {
		if gives[i] > 0 && m.sources[i].retry <= now && (best < 0 || m.prefer(i, best, gives)) {
			best = i
		}
	}
	return best, open
}

func (m *Machine) prefer(a, b int, gives []int) bool {
	if own := m.sources[a].Group == m.cfg.Group; own != (m.sources[b].Group == m.cfg.Group) {
		return own
	}
	return gives[a] > gives[b]
}

// pull begins to pull the next pieces for which a source helps.
func (m *Machine) pull(now time.Duration, from int) Step {
	m.covers, m.since = m.covers[:0], now
	var arcs []ring.Arc
	for i := 0; i < len(m.pieces) && len(m.covers) < m.grasp; i++ {
		p := &m.pieces[i]
		if k := slices.Index(p.sources, from); k >= 0 && m.helps(p, k) {
			m.covers = append(m.covers, i)
			arcs = append(arcs, p.arcs...)
		}
	}
	m.pulling = Step{Do: Pull, From: m.sources[from].Member, Arcs: join(arcs)}
	return m.pulling
}

// join sorts arcs and joins neighbours.
func join(arcs []ring.Arc) []ring.Arc {
	slices.SortFunc(arcs, func(a, b ring.Arc) int { return cmp.Compare(a.First, b.First) })
	joined := arcs[:0]
	for _, a := range arcs {
		if n := len(joined); n > 0 && joined[n-1].Last+1 == a.First {
			joined[n-1].Last = a.Last
		} else {
			joined = append(joined, a)
		}
	}
	return joined
}
