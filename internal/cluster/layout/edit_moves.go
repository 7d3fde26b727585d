package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// MoveEditor takes moves through their steps, and starts the moves that refill lost data.
type MoveEditor struct{ base *Layout }

// EditMoves returns the [MoveEditor] whose edits start from l.
func (l *Layout) EditMoves() MoveEditor { return MoveEditor{l} }

// SwitchMove makes a backend the owner of the ranges that it has copied. It
// fails with Busy while another switched move overlaps those ranges, because a range may change its
// owner in only one group at a time. It also fails with Busy while the move is held.
func (ed MoveEditor) SwitchMove(to foci.BackendID) (*Layout, error) {
	next := newDraft(ed.base)
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Switched != 0 {
		return nil, refuse(foci.Invalid, next.name(to), "the move has already transferred ownership to this backend", "finish the move")
	}
	if m.Held {
		return nil, refuse(foci.Busy, next.name(to), "healing holds the move before its switch", "see the reason", "foci healing")
	}
	if err := next.switchOwners(m); err != nil {
		return nil, err
	}
	next.recordSwitch(next.Epoch, m.TokenRanges)
	return next.validated()
}

// FinishMove ends a switched move: the backend has caught up with the old
// owners and joins quorums. The generation argument is the disk generation of the directory that reports
// completion. That generation becomes the backend's Birth, so any other directory counts as lost.
// FinishMove fails if the backend already has a different Birth.
func (ed MoveEditor) FinishMove(to foci.BackendID, generation foci.Birth) (*Layout, error) {
	next := newDraft(ed.base)
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Switched == 0 {
		return nil, refuse(foci.Invalid, next.name(to), "its move is still copying data", "switch the move first")
	}
	b, err := next.backend(to)
	if err != nil {
		return nil, err
	}
	if !b.Birth.IsZero() && b.Birth != generation {
		return nil, refuse(foci.Invalid, next.name(to), "another directory has replaced this backend's directory", "remove the old directory from the node's configuration")
	}
	b.Birth = generation
	next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return m.To == to })
	next.dropUnusedBackends()
	return next.validated()
}

// CancelMove cancels a move in its copy phase. It also cancels the group's
// other copying moves, because they belong to the same change. Switched moves
// continue. Backends that were to be removed stay, new backends that own
// nothing are removed, and changed weights are kept. If the move belongs to healing,
// healing does not repeat it; see [Vacancy.Canceled].
func (ed MoveEditor) CancelMove(to foci.BackendID) (*Layout, error) {
	next := newDraft(ed.base)
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Switched != 0 {
		return nil, refuse(foci.Invalid, next.name(to), "the move cannot be canceled, because the backend already owns the token ranges", "if the move does not finish, foci doctor names the cause and the remedy")
	}
	if m.Healing {
		next.markCanceled(m.Group)
	}
	next.cancelCopies(m.Group)
	next.dropUnusedBackends()
	return next.validated()
}

// Claim assigns a new, empty directory to a backend whose directory was lost. generation is
// the disk generation of the new directory. The backend keeps its token ranges, refills them
// from the other groups, and stays out of quorum until the refill is complete. The layout
// records the refill as a move that is already switched. A running move to the backend
// restarts. Healing stops copying to and from the backend.
//
// Claim fails if the backend's group is the only group of some bucket, unless acceptLoss is
// true. acceptLoss also has the effect of [MoveEditor.AcceptLoss].
//
// Unlike [MoveEditor.SwitchMove], a claim may overlap a switched move of another group. Both
// backends are then out of quorum, and each must be in sync before it counts as a source for
// the other.
func (ed MoveEditor) Claim(id foci.BackendID, generation foci.Birth, acceptLoss bool) (*Layout, error) {
	next := newDraft(ed.base)
	b, err := next.backend(id)
	switch {
	case err != nil:
		return nil, err
	case generation.IsZero():
		return nil, refuse(foci.Invalid, next.name(id), "the claim does not identify the new directory", "include the birth (disk generation) of the new directory")
	case b.Birth == generation:
		return nil, refuse(foci.Invalid, next.name(id), "nothing to claim: the directory is already assigned to this backend", "no action is needed")
	}
	former := b.Birth
	b.Birth = generation
	next.endDraining(id)
	if len(b.Points) > 0 { // The backend needs its refill first.
		next.dropCopies(func(m *Move, _ TokenRange) bool { return m.Healing && m.To == id })
	}
	lost := next.markCopiesLost(id)
	if len(b.Points) > 0 {
		group, _ := next.ringGroup(b.Group)
		owned, err := ring.Owned(group, slices.IndexFunc(group, func(b ring.Backend) bool { return b.ID == id }))
		if err != nil {
			return nil, err
		}
		if err := next.refill(b, former, owned); err != nil {
			return nil, err
		}
		if m, err := next.moveTo(id); err == nil && acceptLoss {
			m.Accepted = true
			next.spareOldOwners(m)
		}
		lost = true
	}
	if set, alone := next.isOnlyGroup(b.Group); lost && alone && !acceptLoss {
		return nil, refuse(foci.Invalid, next.name(id), "the content of its directory is lost: "+set+" has no other group", "use --accept-loss to continue with an empty directory")
	}
	next.dropUnusedBackends()
	return next.validated()
}

// ClaimWithoutReturn is like [MoveEditor.Claim] for the case in which a wrong copy of the backend's disk has served and
// has acknowledged writes. The directory that served before the copy took over lacks those writes, so it cannot return
// without a refill.
func (ed MoveEditor) ClaimWithoutReturn(id foci.BackendID, generation foci.Birth, acceptLoss bool) (*Layout, error) {
	next, err := ed.Claim(id, generation, acceptLoss)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(next.Moves, func(m Move) bool { return m.To == id }); i >= 0 {
		next.Moves[i].Predecessor = nil
	}
	return next, nil
}

// Reinstate gives a backend back to the directory that served before the running refill. The caller must have verified
// that the directory contains every write that it has acknowledged. The backend has been out of quorum since the refill
// began, and no tombstone is destroyed in a moving range. That directory is therefore as safe to use as a disk that was
// offline for a while.
//
// The move continues for the ranges that the directory had not taken over yet.
func (ed MoveEditor) Reinstate(id foci.BackendID, generation foci.Birth) (*Layout, error) {
	next := newDraft(ed.base)
	m, err := next.moveTo(id)
	if err != nil {
		return nil, err
	}
	b, err := next.backend(id)
	if err != nil {
		return nil, err
	}
	p := m.Predecessor
	if p == nil || generation.IsZero() || !p.Birth.IsZero() && p.Birth != generation {
		return nil, refuse(foci.Invalid, next.name(id), "the directory is not the one that was in service just before the refill", "refill the directory")
	}
	complete := make(map[TokenRange]bool, len(p.TokenRanges))
	for _, a := range p.TokenRanges {
		complete[a] = true
	}
	b.Birth, m.Birth, m.Predecessor = generation, foci.Birth{}, nil
	m.TokenRanges = slices.DeleteFunc(m.TokenRanges, func(a TokenRange) bool { return complete[a] })
	next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return len(m.TokenRanges) == 0 })
	next.dropUnusedBackends()
	return next.validated()
}

// AcceptLoss lets a move finish even though too few of its old owners remain.
// Data that only the missing owners held is lost.
func (ed MoveEditor) AcceptLoss(to foci.BackendID) (*Layout, error) {
	next := newDraft(ed.base)
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Accepted && !m.AwaitAll {
		return nil, refuse(foci.Invalid, next.name(to), "data loss has already been accepted for this backend", "see the progress", "foci layout show")
	}
	m.Accepted, m.AwaitAll = true, false
	next.spareOldOwners(m)
	return next.validated()
}

// spareOldOwners ends the vacancies of the old owners of a move whose loss was accepted. Their disks may hold the only copy
// of some data, and a node empties the disk of a vacant backend.
func (next draft) spareOldOwners(m *Move) {
	for _, a := range m.TokenRanges {
		if a.Owner != m.To {
			next.spareExtra(a.Owner)
		}
		if a.Owner != m.To && next.isIn(a.Owner, Draining) {
			next.spareDisk(a.Owner)
		}
	}
}

// spareExtra keeps a node from deleting the directory of an extra backend after that backend has left.
func (next draft) spareExtra(id foci.BackendID) {
	if b, err := next.backend(id); err == nil && b.IsExtra() {
		next.Nodes[slices.IndexFunc(next.Nodes, func(n Node) bool { return n.ID == b.Node })].SparedAt = next.Epoch
	}
}

// GiveUp stops waiting for an old owner that will never return. The backends that take over the old owner's ranges
// become their owners immediately and refill from the other groups. Data is lost if these backends have not copied it
// yet and no other group holds it. GiveUp fails if nothing is moving from the backend, and fails with Busy while
// another group has a switched move in the same ranges.
func (ed MoveEditor) GiveUp(id foci.BackendID) (*Layout, error) {
	next := newDraft(ed.base)
	if _, err := next.backend(id); err != nil {
		return nil, err
	}
	var tokenRanges []TokenRange
	for i := range next.Moves {
		m := &next.Moves[i]
		if m.To == id || !slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool { return a.Owner == id }) {
			continue
		}
		if m.Switched == 0 {
			if err := next.switchOwners(m); err != nil {
				return nil, err
			}
		}
		m.Began, m.Switched = next.Epoch, next.Epoch
		tokenRanges = append(tokenRanges, m.TokenRanges...)
	}
	if len(tokenRanges) == 0 {
		return nil, refuse(foci.Invalid, next.name(id), "no data is moving from this backend", "first move its data to other backends", "foci backend remove")
	}
	next.markCopiesLost(id)
	next.spareExtra(id)
	next.spareDisk(id)
	next.recordSwitch(next.Epoch, tokenRanges)
	next.dropUnusedBackends()
	return next.validated()
}

func (next draft) moveTo(to foci.BackendID) (*Move, error) {
	for i := range next.Moves {
		if next.Moves[i].To == to {
			return &next.Moves[i], nil
		}
	}
	return nil, refuse(foci.NotFound, next.name(to), "no data is moving to this backend", "list the moves", "foci layout show")
}

func (next draft) switchOwners(m *Move) error {
	tokenRanges := ringRanges(m.TokenRanges)
	for i := range next.Moves {
		if o := &next.Moves[i]; o.Switched != 0 && overlap(tokenRanges, ringRanges(o.TokenRanges)) {
			return refuse(foci.Busy, next.name(m.To), "some of the same token ranges are moving to "+next.name(o.To), "wait until that move is done")
		}
	}
	group, index := next.ringGroup(m.Group)
	ranges := make([]ring.Range, len(m.TokenRanges))
	for i, a := range m.TokenRanges {
		ranges[i] = a.onRing()
	}
	to := slices.IndexFunc(group, func(b ring.Backend) bool { return b.ID == m.To })
	if err := ring.Take(group, to, ranges); err != nil {
		return err
	}
	for i := range group {
		// Taking the middle of a range splits it in two and adds a point. If several backends divide a range,
		// the backends that take its ends must switch first.
		if len(group[i].Points) > foci.MaxPoints {
			return refuse(foci.Busy, next.name(m.To), next.name(group[i].ID)+" would have too many points", "switch the other moves of the group first")
		}
	}
	next.setPoints(group, index)
	m.Switched, m.Held = next.Epoch, false
	return nil
}

// refill makes a backend copy everything that it owns from other replicas, by recording a move
// that is already switched.
//
// If the backend was taking over further token ranges, refill switches those ranges too, and
// their old owners remain sources. That switch fails if another group is changing owners in
// the same ranges. refill then cancels the takeover instead of waiting, because the other
// group's backend may also be lost and be waiting for this backend.
func (next draft) refill(b *Backend, former foci.Birth, owned []ring.Range) error {
	m, err := next.moveTo(b.ID)
	if err == nil && m.Switched == 0 {
		if err := next.switchOwners(m); foci.KindOf(err) == foci.Busy {
			next.cancelCopies(b.Group)
		} else if err != nil {
			return err
		}
		group, _ := next.ringGroup(b.Group)
		if owned, err = ring.Owned(group, slices.IndexFunc(group, func(o ring.Backend) bool { return o.ID == b.ID })); err != nil {
			return err
		}
		m, err = next.moveTo(b.ID)
	}
	if err != nil {
		next.Moves = append(next.Moves, Move{Group: b.Group, To: b.ID})
		m = &next.Moves[len(next.Moves)-1]
	}
	var complete []TokenRange
	for _, r := range subtractRanges(owned, m.TokenRanges) {
		complete = append(complete, TokenRange{From: Point(r.From), End: Point(r.To), Owner: b.ID})
	}
	byStart := func(a, b TokenRange) int { return cmp.Compare(a.From, b.From) }
	slices.SortFunc(complete, byStart)
	if m.Birth.IsZero() && len(complete) > 0 { // A refill that restarts keeps the predecessor from its first start.
		m.Predecessor = &Predecessor{Birth: former, TokenRanges: complete}
	}
	m.Birth, m.Began, m.Switched = b.Birth, next.Epoch, next.Epoch
	m.TokenRanges = append(m.TokenRanges, complete...)
	slices.SortFunc(m.TokenRanges, byStart)
	next.recordSwitch(next.Epoch, m.TokenRanges)
	return nil
}

// dropUnusedBackends removes backends that have no ring points and are neither the
// source nor the target of a move. A main backend stays while its disk has other backends, or can get ranges again.
func (next draft) dropUnusedBackends() {
	needed := make(map[foci.BackendID]bool)
	for i := range next.Moves {
		needed[next.Moves[i].To] = true
		for _, a := range next.Moves[i].TokenRanges {
			needed[a.Owner] = true
		}
	}
	for i := range next.Backends {
		b := &next.Backends[i]
		awaitsRanges := b.IsMain() && next.IsAutomatic() && !b.Leaving && !next.isIn(b.ID, Draining)
		if awaitsRanges || b.IsExtra() && (len(b.Points) > 0 || needed[b.ID]) {
			needed[b.Disk] = true
		}
	}
	next.Backends = slices.DeleteFunc(next.Backends, func(b Backend) bool { return len(b.Points) == 0 && !needed[b.ID] })
}
