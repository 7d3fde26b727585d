package rangetransfer

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/ring"
)

// These limits decide when copying is complete.
const (
	smallPassObjects = 1000 // a pass that copies at most this many objects is the last
	smallPassDivisor = 100  // a pass is also the last if it copies at most 1/smallPassDivisor of all objects copied so far
	maxPasses        = 10   // limit on copying passes
	maxPassAge       = time.Minute

	minBackoff = time.Second
	maxBackoff = 30 * time.Second
)

// Config describes one range transfer.
type Config struct {
	Group foci.Group // Group is the group of the backend that takes over.
	// Fragments are the ranges to take over, split wherever their owners differ. Each fragment
	// lists the owners that it had before the move, at most one per group. The old owner in Group
	// is omitted if its content is lost.
	Fragments []ring.Fragment
	Sets      [][]foci.Group // Sets lists each set of groups that stores buckets and includes Group.
	Switched  bool           // Switched means that the backend already owns the fragments, so it merges instead of copying.
	Accepted  bool           // an operator has accepted the loss of data that only lost owners held
	AwaitAll  bool           // AwaitAll means that no owner in Fragments counts as lost, however long it fails.
	// Parts is the approximate number of parts to cut the fragments into. An interrupted pull
	// loses its progress on the parts that it covers. If Parts is 0, fragments are not cut and
	// one pull takes everything that an owner has.
	Parts int
}

// Do is the kind of a [Step].
type Do uint8

// These are the kinds of steps.
const (
	Wait   Do = iota // wait for Step.After, then call Next again
	Pull             // copy Step.TokenRanges from Step.From, then call Pulled
	Switch           // propose a layout in which the backend owns the fragments
	Finish           // make the pulled data durable, then propose that the move is done
)

// Step is the shell's next action.
type Step struct {
	Do          Do
	From        ring.Member       // From is the old owner to pull from, for Pull.
	TokenRanges []ring.TokenRange // TokenRanges are the ranges to pull, in ascending order, for Pull.
	Why         string            // Why is the human-readable reason for a Wait.
	After       time.Duration     // After is the duration of a Wait.
}

// Machine is the state of a range transfer on the backend that takes over the ranges.
type Machine struct {
	cfg          Config
	fragments    []fragment
	sources      []source
	pulling      Step          // pulling is the pull in progress. Its Do field is Wait if there is none.
	covers       []int         // covers holds the indexes of the fragments being pulled.
	since        time.Duration // since is when the current pull began.
	partsPerPull int           // maximum number of parts in one pull
	moved        int           // objects copied in total
	inPass       int           // objects copied in the current pass
	previousPass int           // objects copied in the previous pass
	passes       int           // number of completed passes
	passed       time.Duration // when the last pass ended
	ready        bool          // ready reports whether copying is complete and the switch can be proposed.
	prefillShare float64       // prefillShare is the share of the data that prefills have copied in this pass.
}

// fragment tracks one part of a [ring.Fragment] and the old owners that have it.
type fragment struct {
	ranges  []ring.TokenRange
	sources []int
	pulled  []bool // pulled[k] reports whether sources[k] was pulled from in this pass.

	hasHistory bool // hasHistory reports whether a prefill has copied the part's history.
}

// source is an old owner.
type source struct {
	ring.Member
	failures int // failures counts the failed pulls since the last success. StaleLayout errors do not count.
	retry    time.Duration
	err      error

	prefilled bool // prefilled reports whether the source needs no further prefill in this pass.
	stalls    int  // stalls counts the prefills since the last prefill that made progress.
}

// New returns the machine for a range transfer. The transfer begins immediately, at time 0.
func New(cfg Config) *Machine {
	m := &Machine{cfg: cfg, partsPerPull: 1}
	index := map[ring.Member]int{}
	for _, part := range cut(cfg.Fragments, cfg.Parts) {
		p := fragment{ranges: part.TokenRanges}
		for _, o := range part.Owners {
			s, ok := index[o]
			if !ok {
				s = len(m.sources)
				index[o] = s
				m.sources = append(m.sources, source{Member: o})
			}
			p.sources = append(p.sources, s)
		}
		p.pulled = make([]bool, len(p.sources))
		m.fragments = append(m.fragments, p)
	}
	if cfg.Parts == 0 {
		m.partsPerPull = len(m.fragments)
	}
	return m
}

// Next returns the next step. It returns the same Pull until [Machine.Pulled] ends it.
func (m *Machine) Next(now time.Duration) Step {
	if m.pulling.Do == Pull {
		return m.pulling
	}
	if m.ready && now-m.passed > maxPassAge { // another move has delayed the switch, so copy the writes since the last pass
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

// Pulled reports the result of the Pull that Next returned. The argument named "moved" is the number of objects copied.
// A nil err means that the backend has everything the old owner had when the pull began. After an error the machine
// tries another owner, and retries the failed owner later.
func (m *Machine) Pulled(now time.Duration, moved int, err error) {
	if m.pulling.Do != Pull {
		return
	}
	from := m.sourceIndex(m.pulling.From)
	m.pulling = Step{}
	if m.cfg.Parts > 0 {
		m.adapt(now-m.since, moved, err)
	}
	m.moved += moved
	m.inPass += moved
	s := &m.sources[from]
	if s.err = err; err != nil {
		s.retry = now + backoff.Policy{First: minBackoff, Max: maxBackoff}.Delay(s.failures)
		// StaleLayout means that this backend's node has an outdated layout. Counting the error could mark a healthy
		// owner as lost, or make the transfer look stuck.
		if foci.KindOf(err) != foci.StaleLayout {
			s.failures++
		}
		return
	}
	s.failures = 0
	if moved > smallPassObjects { // The source works and much data is left, so allow another prefill.
		s.stalls = min(s.stalls, maxStalls-1)
	}
	for _, i := range m.covers {
		p := &m.fragments[i]
		p.pulled[slices.Index(p.sources, from)] = true
	}
}

// begin starts another pass.
func (m *Machine) begin() {
	m.ready, m.previousPass, m.inPass = false, m.inPass, 0
	for i := range m.fragments {
		clear(m.fragments[i].pulled)
	}
	m.prefillShare = 0
	for i := range m.sources {
		m.sources[i].prefilled = false
	}
}

// endPass ends a copying pass. Copying is complete if a pass after the first copied only a few
// objects. It is also complete if a pass copied about as much as the previous pass, because objects
// are then written as fast as they are copied.
//
// If the first pass was small and quick, the second pass keeps the progress of the first. In that
// case the backend had already copied the data, and its node may restart again soon.
func (m *Machine) endPass(now time.Duration) {
	quiet, soon := m.inPass <= max(smallPassObjects, m.moved/smallPassDivisor), now-m.passed <= maxPassAge
	m.passes++
	m.passed = now
	steady := m.passes > 2 && m.inPass > m.previousPass/2 && m.inPass < 2*m.previousPass
	switch {
	case quiet && m.passes > 1, steady, m.passes >= maxPasses:
		m.ready = true
	case !quiet || !soon:
		m.begin()
	}
}

// choose returns the source to pull from, or -1 if none is available now. The result named "incomplete" reports whether
// any fragment needs another source. The old owner in the backend's own group is preferred, because it has the objects
// of all buckets. Next comes the owner that has the largest number of needed fragments.
func (m *Machine) choose(now time.Duration) (best int, incomplete bool) {
	gives := make([]int, len(m.sources))
	for i := range m.fragments {
		p := &m.fragments[i]
		for _, set := range m.cfg.Sets {
			incomplete = incomplete || m.lacks(p, set) > 0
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
	return best, incomplete
}

func (m *Machine) prefer(a, b int, gives []int) bool {
	if own := m.sources[a].Group == m.cfg.Group; own != (m.sources[b].Group == m.cfg.Group) {
		return own
	}
	return gives[a] > gives[b]
}

// pull starts a pull of the next fragments that need the given source.
func (m *Machine) pull(now time.Duration, from int) Step {
	m.covers, m.since = m.covers[:0], now
	var ranges []ring.TokenRange
	for i := 0; i < len(m.fragments) && len(m.covers) < m.partsPerPull; i++ {
		p := &m.fragments[i]
		if k := slices.Index(p.sources, from); k >= 0 && m.helps(p, k) {
			m.covers = append(m.covers, i)
			ranges = append(ranges, p.ranges...)
		}
	}
	m.pulling = Step{Do: Pull, From: m.sources[from].Member, TokenRanges: ring.Join(ranges)}
	return m.pulling
}
