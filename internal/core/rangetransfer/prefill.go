package rangetransfer

import (
	"slices"

	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// maxStalls is the number of consecutive prefills from an old owner that may end without progress. The ordinary pulls
// then take over, so that a prefill never blocks a transfer.
const maxStalls = 3

// comparedPerPull is the number of objects that a pull compares in a fraction of a second.
const comparedPerPull = 100_000

// maxPrefillShare limits the progress that a prefill reports, because the pulls still have to follow.
const maxPrefillShare = 0.95

// Prefill is a copy from one old owner in the order of that owner's log. A prefill only saves work for the pulls. The
// machine never counts it as a pull, so it is harmless if a prefill misses records.
type Prefill struct {
	From        ring.Member
	TokenRanges []ring.TokenRange // TokenRanges are in ascending order.
	// History reports whether to copy the records below each object's base too. It is set only until a prefill of the
	// range has completed. Otherwise a later prefill would again fetch the history that the backend has dropped in the
	// meantime.
	History bool
}

// BeginPrefill returns the prefills that should run concurrently before the current [Pull]. They all read from the
// group of the pull's old owner, so each of that group's disks is read once. An old owner has at most one complete
// prefill in each pass.
//
// A prefill covers only the parts that have had no pull in this pass. Every pull that counts for a part therefore
// runs after the part's last prefill. The pull's comparison then finds any records that the old owner's promises may
// have ruled out.
//
// Each prefill counts as stalled until [Machine.PrefillsAdvanced] or [Machine.Prefilled] is called. Save a checkpoint
// first, so that a node that keeps restarting during its prefills eventually stops prefilling.
func (m *Machine) BeginPrefill() (all []Prefill) {
	if m.pulling.Do != Pull || !m.sources[m.sourceIndex(m.pulling.From)].awaitsPrefill() || m.isDetour() {
		return nil
	}
	for i := range m.sources {
		s := &m.sources[i]
		if s.Group != m.pulling.From.Group || !s.awaitsPrefill() {
			continue
		}
		p := Prefill{From: s.Member}
		m.eachUnpulled(i, func(f *fragment) {
			p.TokenRanges = append(p.TokenRanges, f.ranges...)
			p.History = p.History || !f.hasHistory
		})
		p.TokenRanges = ring.Join(p.TokenRanges)
		p.TokenRanges = p.TokenRanges[:min(len(p.TokenRanges), wire.MaxTokenRanges)]
		if len(p.TokenRanges) == 0 {
			s.prefilled = true
			continue
		}
		s.stalls++
		all = append(all, p)
	}
	return all
}

// isDetour reports whether the current pull is from another group while a retry in the backend's own group is pending.
// That retry is for a prefill that has failed. A prefill from the other group would store a stub for each remaining
// shard, and the backend would have to fetch all those shards while it is out of quorum.
func (m *Machine) isDetour() bool {
	willRetry := func(s int) bool {
		return m.sources[s].Group == m.cfg.Group && m.sources[s].err != nil && m.sources[s].awaitsPrefill()
	}
	return m.pulling.From.Group != m.cfg.Group &&
		slices.ContainsFunc(m.covers, func(i int) bool { return slices.ContainsFunc(m.fragments[i].sources, willRetry) })
}

// PrefillsAdvanced reports that the prefills from [Machine.BeginPrefill] have stored records. The argument named
// "copied" is the estimated share of the missing content that they have stored.
func (m *Machine) PrefillsAdvanced(all []Prefill, copied float64) {
	m.prefillShare = max(m.prefillShare, min(copied, maxPrefillShare))
	for i := range all {
		m.sources[m.sourceIndex(all[i].From)].stalls = 0
	}
}

// Prefilled reports that the prefill from an old owner has ended without an error.
func (m *Machine) Prefilled(from ring.Member) {
	i := m.sourceIndex(from)
	m.sources[i].prefilled, m.sources[i].stalls = true, 0
	m.eachUnpulled(i, func(f *fragment) { f.hasHistory = true })
}

// SizePulls sizes the pulls that follow a complete prefill, given the number of objects on the backend. Those pulls copy
// little, so smaller pulls would spend most of their time on checkpoints.
func (m *Machine) SizePulls(objects uint64) {
	parts := uint64(len(m.fragments))
	m.partsPerPull = max(m.partsPerPull, int(min(parts*comparedPerPull/max(objects, 1), parts)))
}

// eachUnpulled calls f for each part that needs the given source and has had no pull in this pass.
func (m *Machine) eachUnpulled(source int, f func(*fragment)) {
	for i := range m.fragments {
		p := &m.fragments[i]
		if k := slices.Index(p.sources, source); k >= 0 && !slices.Contains(p.pulled, true) && m.helps(p, k) {
			f(p)
		}
	}
}

func (m *Machine) sourceIndex(o ring.Member) int {
	return slices.IndexFunc(m.sources, func(s source) bool { return s.Member == o })
}

func (s *source) awaitsPrefill() bool { return !s.prefilled && s.stalls < maxStalls }

// stalls returns the value of [Checkpoint.Stalls].
func (m *Machine) stalls() []int {
	if !slices.ContainsFunc(m.sources, func(s source) bool { return s.stalls > 0 }) {
		return nil
	}
	all := make([]int, len(m.sources))
	for i := range m.sources {
		all[i] = m.sources[i].stalls
	}
	return all
}
