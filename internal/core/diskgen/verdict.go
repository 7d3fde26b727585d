package diskgen

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Verdict says whether a copy may take part in quorums.
type Verdict uint8

// These are the verdicts. Only InQuorum lets a backend take part in quorums.
const (
	InQuorum   Verdict = iota
	Undecided          // The directory is new, and too few nodes have responded.
	Returning          // The directory served before the running refill, and the layout does not name its generation again yet.
	Replaced           // The backend has had another directory.
	RolledBack         // This copy of the disk lacks a sync point, so it has been rolled back.
	Outdated           // Another directory has finished a refill in place of this directory.
	Obsolete           // The backend has lost all its ranges since the directory was created.
	Diverged           // This copy of the disk lacks a sync point, and has writes of its own.
)

// Lost reports whether the directory cannot serve under the present layout, whatever further responses say.
func (v Verdict) Lost() bool { return v > Undecided }

// Action is an effect that the caller performs.
type Action uint8

// These are the actions.
const (
	Wait      Action = iota
	Settle           // Record in the directory that it is no longer new, and call [Validator.Settled].
	Renew            // Store a new generation, Accused and HasAcknowledged in one write, and call [Validator.Renewed].
	Claim            // Make the layout name the generation in Birth, and refill the directory. If HasAcknowledged is set, forbid the previous directory to return.
	Reinstate        // Wait for the other nodes to respond. Then make the layout name the generation in Birth, and drop the refill.
	Forfeit          // Make the layout name an unused generation, and forbid the previous directory to return.
	Close            // Close the directory, and leave its data untouched. First store the verdict if it is [Diverged].
)

// NeedsNode reports whether the node must perform the action, because it affects more than the directory's own files.
func (a Action) NeedsNode() bool { return a >= Claim }

// Decision is the verdict on a copy, with the next step.
type Decision struct {
	Verdict Verdict
	Action  Action
	Birth   foci.Birth // Birth is the copy's present generation.
	// HasAcknowledged reports that the copy may have acknowledged writes that its predecessor lacks.
	HasAcknowledged bool
	// Accused lists the backends of the disk that still need a new generation because of this copy. If the directory stores
	// another list, the caller must replace that list.
	Accused []foci.BackendID
}

// Decide returns the decision on a backend's open directory. A directory that has joined quorums stays in quorum until an
// observer or the layout contradicts it.
func (v *Validator) Decide(id foci.BackendID, p *Place) Decision {
	c := v.copies[id]
	if c == nil || mutant.On(mutant.EmptyVotes) {
		return Decision{}
	}
	c.isStale = c.isStale || c.needsRenewal() && (c.lacksSyncPoint || v.isAccused(id, p))
	v.spreadDivergence(c, p)
	d := Decision{Verdict: v.verdict(c, p), Birth: c.birth, HasAcknowledged: c.HasAcknowledged || c.hasWritten}
	if !c.isClosed {
		c.Accused = v.accusedBy(c, p)
		d.Action, d.Accused = c.action(d.Verdict, p), c.Accused
	}
	return d
}

// spreadDivergence marks all open backends of a disk as diverged if any of them has diverged. It marks them all at
// once, because a diverged backend is closed and can then no longer accuse its siblings.
func (v *Validator) spreadDivergence(c *openCopy, p *Place) {
	if c.isClosed {
		return
	}
	c.isDiverged = c.isDiverged || c.wasRefilledElsewhere(p)
	disk := []*openCopy{c}
	for _, id := range p.Siblings {
		if sibling := v.copies[id]; sibling != nil && !sibling.isClosed {
			disk = append(disk, sibling)
		}
	}
	if slices.ContainsFunc(disk, func(o *openCopy) bool { return o.isDiverged || o.divergesFromSyncPoint && !o.isRenewed }) {
		for _, o := range disk {
			o.isDiverged = o.isDiverged || o.needsRenewal()
		}
	}
}

// wasRefilledElsewhere reports whether the directory has served under a generation that this cluster has never had.
func (c *openCopy) wasRefilledElsewhere(p *Place) bool {
	// The rival generation may itself be the wrong copy if a refill is running. An observer's newer layout may show
	// such a refill, or may name this directory.
	isRivalRight := !p.IsRefilling && c.rivalEpoch <= p.Epoch && !p.names(c.birth)
	return c.divergesFromRival && isRivalRight && !c.isNew && !c.isConfirmed && !p.Screen(c.labelAtOpen()).Lost()
}

func (v *Validator) verdict(c *openCopy, p *Place) Verdict {
	if c.isDiverged {
		return Diverged
	}
	isNamed := p.names(c.birth)
	if screened := p.Screen(c.labelAtOpen()); screened.Lost() && !isNamed {
		return screened
	}
	switch {
	case c.isStale && !(c.isRenewed && isNamed):
		return RolledBack
	case isNamed:
		return InQuorum
	case c.isRenewed:
		return Replaced
	case c.isNew && !c.Label.Former.IsZero():
		// The directory was renewed during an earlier opening. On a single machine, no observer would report the lost
		// data.
		return Replaced
	case p.MayReturn(c.Label) && (c.isConfirmed || !v.AllResponded(p.Others)):
		// A renewal cannot be undone, so an unconfirmed copy waits for every node that could confirm it.
		return Returning
	case !p.Birth.IsZero(), c.IsReplacement, c.hasRival:
		return Replaced
	case p.IsMoving, !c.isNew, c.hasJoined:
		return InQuorum
	case !v.hasEnoughResponses(p.Others):
		return Undecided
	}
	c.hasJoined = true
	return InQuorum
}

func (c *openCopy) action(v Verdict, p *Place) Action {
	switch v {
	case InQuorum:
		if c.isNew && !p.IsMoving {
			return Settle
		}
	case Returning:
		if c.isConfirmed {
			return Reinstate
		}
	case Replaced:
		switch {
		case c.isNew:
			return Claim
		case c.rivalEpoch <= p.Epoch: // If the observer's layout is newer, that layout may show that the rival generation is still being refilled.
			return Renew
		}
	case RolledBack:
		// Even a new directory needs another generation, because the observers remember a sync point of its present
		// generation, and its log lacks that sync point.
		if c.isRenewed {
			return Claim
		}
		return Renew
	case Diverged:
		// The right disk lacks the writes that this copy has acknowledged, so it must not return as it is (invariant 6).
		if c.hasWritten && (p.Birth.IsZero() || p.names(c.birth) || p.AdmitsReturn) {
			return Forfeit
		}
		return Close
	case Outdated, Obsolete:
		return Close
	}
	return Wait
}

// isAccused reports whether another open backend shows that the disk is a wrong copy. The backend's own sync points may not reveal
// the wrong copy, because the sync points lag behind the log.
func (v *Validator) isAccused(id foci.BackendID, p *Place) bool {
	return slices.ContainsFunc(p.Siblings, func(sibling foci.BackendID) bool {
		c := v.copies[sibling]
		return c != nil && !c.isClosed && c.accuses(id)
	})
}

func (c *openCopy) accuses(id foci.BackendID) bool {
	return c.lacksSyncPoint && !c.isRenewed || slices.Contains(c.Accused, id)
}

func (v *Validator) accusedBy(c *openCopy, p *Place) (all []foci.BackendID) {
	for _, id := range p.Siblings {
		if sibling := v.copies[id]; c.accuses(id) && (sibling == nil || sibling.isClosed || sibling.needsRenewal()) {
			all = append(all, id)
		}
	}
	return all
}

// needsRenewal reports whether the directory needs a new generation if its disk is a wrong copy. A new directory whose log
// was empty at its open was probably created after the copy was mounted.
func (c *openCopy) needsRenewal() bool {
	isCreated := c.Label.IsNew && c.History.End.IsStart()
	return !c.isRenewed && (c.lacksSyncPoint || !isCreated)
}

// labelAtOpen returns the label that the directory had when it was opened. The label after a renewal would make a
// replaced directory look as if it were newer than its successor.
func (c *openCopy) labelAtOpen() Label {
	l := c.Label
	l.IsNew = l.IsNew && !c.WasNamed // A directory that the layout has named does not wait for the action Claim.
	return l
}

// hasEnoughResponses reports whether enough nodes have responded to let a new directory join quorums, given that no
// response has contradicted the directory. Responses from all other nodes are enough. It is also enough if a majority
// of the nodes started with only new backends, because no quorum can then remember an earlier directory.
func (v *Validator) hasEnoughResponses(others []foci.NodeID) bool {
	founding := 0
	if v.isFounding {
		founding++
	}
	for _, n := range others {
		if v.responded[n] {
			founding++
		}
	}
	return v.AllResponded(others) || 2*founding > len(others)+1
}
