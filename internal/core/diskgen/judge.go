package diskgen

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Verdict says whether a backend votes.
type Verdict uint8

// The verdicts.
const (
	Votes    Verdict = iota
	Waits            // too few nodes have told what they know
	Replaced         // lost: the directory is another one than the backend had
	Older            // lost: the directory is an older copy of itself
)

// Lost reports whether the directory does not hold what the backend held.
func (v Verdict) Lost() bool { return v >= Replaced }

// Place is what the layout says of a backend.
type Place struct {
	Birth  foci.Birth    // that has taken the place of a lost one; zero: the first directory still has it
	Moving bool          // it still takes over all that it owns, and is judged by that
	Others []foci.NodeID // the other nodes that store
}

// Judge decides which backends of one node vote.
type Judge struct {
	backends map[foci.BackendID]*backend
	founding bool                 // all backends were new when the node was started
	heard    map[foci.NodeID]bool // the nodes that have answered: whether they are being founded
}

type backend struct {
	life    wire.Life
	voted   bool
	known   foci.Birth // that contradicts
	verdict Verdict    // Votes: nothing contradicts
}

// NewJudge returns a judge of the backends that a node has when it starts.
func NewJudge(all []wire.Life) *Judge {
	j := &Judge{backends: map[foci.BackendID]*backend{}, founding: len(all) > 0, heard: map[foci.NodeID]bool{}}
	for _, l := range all {
		j.Add(l)
		j.founding = j.founding && l.New
	}
	return j
}

// Add adds a backend. What others have answered before was not about it.
func (j *Judge) Add(l wire.Life) {
	j.backends[l.Backend] = &backend{life: l}
	clear(j.heard)
}

// Founding reports whether the node had only new backends when it was started.
func (j *Judge) Founding() bool { return j.founding }

// Hear takes what another node has answered.
func (j *Judge) Hear(from foci.NodeID, r *wire.LivesReply) {
	j.heard[from] = r.Founding
	for i := range r.Known {
		k := &r.Known[i]
		b := j.backends[k.Backend]
		switch {
		case b == nil:
		case k.Birth == b.life.Birth && b.life.Began.Before(k.End):
			b.known, b.verdict = k.Birth, Older
		case k.Birth != b.life.Birth && !b.verdict.Lost():
			b.known, b.verdict = k.Birth, Replaced
		}
	}
}

// Replace says that a backend had another directory before, which is lost.
func (j *Judge) Replace(id foci.BackendID) {
	if b := j.backends[id]; b != nil {
		b.known, b.verdict = foci.Birth{}, Replaced
	}
}

// Reborn says that the directory of a lost backend has a new birth.
func (j *Judge) Reborn(id foci.BackendID, birth foci.Birth) {
	if b := j.backends[id]; b != nil {
		b.life.Birth, b.life.New, b.voted = birth, true, false
	}
}

// Verdict judges a backend. Once it votes it does so until another node contradicts, or
// the layout.
func (j *Judge) Verdict(id foci.BackendID, p *Place) Verdict {
	b := j.backends[id]
	if b == nil || mutant.On(mutant.EmptyVotes) {
		return Votes
	}
	placed := !p.Birth.IsZero() && p.Birth == b.life.Birth
	switch {
	case b.verdict.Lost() && !(placed && b.known != b.life.Birth):
		return b.verdict
	case !p.Birth.IsZero() && !placed:
		return Replaced
	case placed, p.Moving, !b.life.New, b.voted:
		return Votes
	}
	if !j.enough(p.Others) {
		return Waits
	}
	b.voted = true
	return Votes
}

// enough reports whether a new directory may vote that nobody contradicts: all other
// nodes have answered, or so many are being founded that there can be no quorum that
// remembers more.
func (j *Judge) enough(others []foci.NodeID) bool {
	heard, founding := 0, 0
	if j.founding {
		founding++
	}
	for _, n := range others {
		isFounding, answered := j.heard[n]
		if answered {
			heard++
		}
		if isFounding {
			founding++
		}
	}
	return heard == len(others) || 2*founding > len(others)+1
}
