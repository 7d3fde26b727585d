package diskgen

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Verdict says whether a backend may take part in quorums.
type Verdict uint8

// The verdicts.
const (
	Votes    Verdict = iota
	Waits            // too few nodes have responded
	Replaced         // lost: the backend had a different directory before
	Older            // lost: the directory is an older copy of itself
)

// Lost reports whether the directory has lost data that the backend once held.
func (v Verdict) Lost() bool { return v >= Replaced }

// Place holds the layout's information about a backend.
type Place struct {
	Birth  foci.Birth    // generation that replaced a lost directory; zero if none was lost
	Moving bool          // Moving means that all of the backend's ranges are still being transferred to it. The transfer decides when the backend joins quorums.
	Others []foci.NodeID // the other data nodes
}

// Validator decides which of a node's backends may take part in quorums.
type Validator struct {
	backends map[foci.BackendID]*backend
	founding bool                 // all backends were new when the node was started
	heard    map[foci.NodeID]bool // nodes that have responded; true if that node also started with only new backends
}

type backend struct {
	life    wire.Generation
	voted   bool
	known   foci.Birth // the conflicting generation that another node remembers
	verdict Verdict    // verdict is Votes unless the generation has been contradicted.
}

// NewValidator returns a Validator for the backends that a node has when it starts.
func NewValidator(all []wire.Generation) *Validator {
	j := &Validator{backends: map[foci.BackendID]*backend{}, founding: len(all) > 0, heard: map[foci.NodeID]bool{}}
	for _, l := range all {
		j.Add(l)
		j.founding = j.founding && l.New
	}
	return j
}

// Add adds a backend. It discards earlier responses, which did not cover that backend.
func (j *Validator) Add(l wire.Generation) {
	j.backends[l.Backend] = &backend{life: l}
	clear(j.heard)
}

// Founding reports whether the node had only new backends when it was started.
func (j *Validator) Founding() bool { return j.founding }

// Hear records another node's response.
func (j *Validator) Hear(from foci.NodeID, r *wire.GenerationsReply) {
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

// Replace records that a backend's previous directory was lost and replaced.
func (j *Validator) Replace(id foci.BackendID) {
	if b := j.backends[id]; b != nil {
		b.known, b.verdict = foci.Birth{}, Replaced
	}
}

// Reborn records that a lost backend's directory has a new generation.
func (j *Validator) Reborn(id foci.BackendID, birth foci.Birth) {
	if b := j.backends[id]; b != nil {
		b.life.Birth, b.life.New, b.voted = birth, true, false
	}
}

// Verdict returns a backend's state. A backend that has joined quorums stays in them until
// another node or the layout contradicts it.
func (j *Validator) Verdict(id foci.BackendID, p *Place) Verdict {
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

// enough reports whether a new directory that no node contradicts may join quorums. That requires
// either that all other nodes have responded, or that a majority of nodes started with only new
// backends, so that no quorum can remember an earlier directory.
func (j *Validator) enough(others []foci.NodeID) bool {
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
