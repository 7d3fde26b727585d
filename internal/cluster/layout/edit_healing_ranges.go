package layout

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/ring"
)

// These errors say why healing cannot move a backend's ranges.
var (
	ErrNoTarget    = errors.New("the group has no other backend that can take the ranges")
	ErrNoRoom      = errors.New("the group's other backends have too little room")
	ErrTargetsBusy = errors.New("the group's other backends have moves that must finish first")
	ErrPoints      = errors.New("a backend would have too many ring points")
)

// Room lists the backends that may receive ranges from healing. Each value is the largest fraction of the ring that the
// backend has space for, including the ranges of its running move.
type Room map[foci.BackendID]float64

// Drain starts to copy all ranges of a backend to other backends of its group, and records a vacancy. The backend stays
// the owner until each move switches, and stays a source until each move finishes. Ranges that are already moving keep
// their targets. The backend must not be the target of a move; see [HealingEditor.Abandon].
//
// If preempt is set, Drain first ends healing's less urgent copying moves in the group: the moves that retire a disk,
// and the moves that give ranges back to a returning disk.
func (ed HealingEditor) Drain(id foci.BackendID, f Failure, room Room, preempt bool) (*Layout, error) {
	return ed.edit(func(next draft) error {
		b, err := next.backend(id)
		if err != nil {
			return err
		}
		if next.hasMoveTo(id) {
			return ErrTargetsBusy
		}
		next.beginDraining(b, f)
		if preempt {
			next.dropCopies(func(m *Move, a TokenRange) bool {
				isRebuild := next.isIn(a.Owner, Draining) && next.VacancyOf(a.Owner).Cause != DiskFailing
				return m.Healing && m.Group == b.Group && (!isRebuild || next.isIn(m.To, Returning))
			})
		}
		kind := Move{Group: b.Group, Healing: true}
		if mutant.On(mutant.HealingDisownsEarly) && f.Cause != DiskFailing {
			defer func() { next.markCopiesLost(id) }()
			next.switchWholeRing()
			kind.Switched = next.Epoch
		}
		return next.distribute(next.unmovedRanges(b), kind, room)
	})
}

// Abandon takes a move away from a target that has failed or is full.
//
//  1. The move ends. If it has switched, the old owners get their ranges back.
//  2. If an operator is removing an old owner, other backends copy that owner's ranges.
//  3. A target that is left without ranges gets a vacancy, unless an operator is removing the target.
func (ed HealingEditor) Abandon(target foci.BackendID, f Failure, room Room) (*Layout, error) {
	return ed.edit(func(next draft) error {
		b, err := next.backend(target)
		if err != nil {
			return err
		}
		m, err := next.moveTo(target)
		if err != nil {
			return err
		}
		old := *m
		// A refill is the only move to a backend that an operator is removing.
		isRemoved := !next.isIn(target, Draining) && len(b.Points) > 0 && len(next.unmovedRanges(b)) == 0 && !old.Birth.IsZero()
		orphans := slices.DeleteFunc(slices.Clone(old.TokenRanges), func(a TokenRange) bool {
			owner, err := next.backend(a.Owner)
			return old.Healing || err != nil || a.Owner == target || !next.IsBeingRemoved(owner)
		})
		next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return m.To == target })
		if old.Switched != 0 {
			var passedOn []TokenRange
			if slices.ContainsFunc(old.TokenRanges, func(a TokenRange) bool { return a.Owner == target }) {
				passedOn, orphans = orphans, nil // The receivers of the lost ranges cannot also have copying moves.
			}
			if err := next.undoSwitch(&old, passedOn, room); err != nil {
				return err
			}
		}
		switch {
		case isRemoved:
			next.dropVacancy(target)
		case len(b.Points) == 0:
			next.beginDraining(b, f)
		}
		return next.distribute(orphans, Move{Group: b.Group}, room)
	})
}

// undoSwitch takes the ranges of a switched move away from the move's target. The move has already been removed from
// the draft.
//
// The target has never served the ranges, and each old owner has kept its data. An old owner therefore gets its ranges
// back without a move, like a replica that was down for a while. A range whose old copy is lost goes to other backends,
// which fill it from the other groups. The ranges in passedOn join those moves, and keep their old owners as sources.
func (next draft) undoSwitch(old *Move, passedOn []TokenRange, room Room) error {
	room = maps.Clone(room)
	for _, a := range passedOn {
		delete(room, a.Owner)
	}
	lost := slices.DeleteFunc(slices.Clone(old.TokenRanges), func(a TokenRange) bool { return a.Owner != old.To })
	if len(lost) > 0 { // A backend cannot have both a copying move and a switched move.
		next.dropCopies(func(m *Move, _ TokenRange) bool { return m.Group == old.Group && m.Healing })
	}
	if err := next.returnRanges(old); err != nil {
		return err
	}
	kind := Move{Group: old.Group, Switched: next.Epoch, Healing: old.Healing}
	gains := make(map[foci.BackendID][]TokenRange)
	if err := next.divide(append(lost, passedOn...), kind, room, gains); err != nil {
		return err
	}
	for to, tokenRanges := range gains {
		for i := range tokenRanges {
			if tokenRanges[i].Owner == old.To {
				tokenRanges[i].Owner = to
			}
		}
	}
	next.recordSwitch(next.Epoch, old.TokenRanges)
	return next.addGains(gains, kind)
}

// returnRanges gives the ranges of a switched move back to their old owners, except for the ranges whose old copy is lost.
func (next draft) returnRanges(old *Move) error {
	moved := ringRanges(old.TokenRanges)
	next.dropCopies(func(_ *Move, a TokenRange) bool {
		return a.Owner == old.To && overlap(moved, ringRanges([]TokenRange{a}))
	})
	group, index := next.ringGroup(old.Group)
	for i := range group {
		var ranges []ring.Range
		for _, a := range old.TokenRanges {
			if a.Owner == group[i].ID && a.Owner != old.To {
				ranges = append(ranges, a.onRing())
			}
		}
		if len(ranges) == 0 {
			continue
		}
		if err := ring.Take(group, i, ranges); err != nil {
			return err
		}
		next.repeatWork(group[i].ID)
	}
	next.setPoints(group, index)
	return nil
}

// repeatWork makes a backend that has gained ranges without a move repeat its work in the running change of groups and expansions.
func (cat *Catalog) repeatWork(id foci.BackendID) {
	isBackend := func(done foci.BackendID) bool { return done == id }
	if r := cat.Regroup; r != nil {
		r.Done = slices.DeleteFunc(r.Done, isBackend)
	}
	cat.editBuckets(func(b *Bucket) {
		if b.Erasure != nil && slices.Contains(b.Erasure.Done, id) {
			b.Erasure = new(*b.Erasure)
			b.Erasure.Done = slices.DeleteFunc(slices.Clone(b.Erasure.Done), isBackend)
		}
	})
}

// Return describes an empty disk for a vacant backend.
type Return struct {
	ID      foci.BackendID
	Birth   foci.Birth // Birth is the disk generation that the backend's new directory will have.
	IsBlank bool       // IsBlank means that the disk is new, so the failures of its predecessor do not count.
}

// TakeBack adds vacant backends of one group to the layout again, and starts to copy their share to them. Each backend
// gets a new disk generation, so its old directory can never be a source. The group must have no copying moves.
// Planned disks return without ranges.
func (ed HealingEditor) TakeBack(disks []Return) (*Layout, error) {
	return ed.edit(func(next draft) error {
		if v := next.VacancyOf(disks[0].ID); v != nil && next.IsAutomatic() && !v.Disk.IsZero() {
			return next.takeBackDisks(disks)
		}
		var g foci.Group
		for _, d := range disks {
			v := next.VacancyOf(d.ID)
			if !next.IsVacant(d.ID) || d.Birth.IsZero() || g != 0 && v.Group != g {
				return refuse(foci.Invalid, next.name(d.ID), "the backend is not vacant, is in another group, or lacks a disk generation", "")
			}
			g, v.State, v.Retired = v.Group, Returning, false
			if d.IsBlank {
				v.Failures = 0
			}
			next.Backends = append(next.Backends, Backend{ID: v.ID, Node: v.Node, Group: g, Weight: v.Weight, Dir: v.Dir, Birth: d.Birth, DiskFields: v.DiskFields})
		}
		if slices.ContainsFunc(next.Moves, func(m Move) bool { return m.Group == g && m.Switched == 0 }) {
			return ErrTargetsBusy
		}
		before, _ := next.ringGroup(g)
		after := slices.Clone(before)
		isReturning := func(b ring.Backend) bool { return len(b.Points) == 0 && next.isIn(b.ID, Returning) }
		for i, b := range before {
			if len(b.Points) == 0 && !isReturning(b) { // The backend is only a source of a switched move.
				after[i].Weight = 0
			}
		}
		if err := ring.Place(after, len(next.Backends)); err != nil {
			return err
		}
		transfers, err := ring.Transfers(before, after)
		if err != nil {
			return err
		}
		gains := make(map[foci.BackendID][]TokenRange)
		for _, t := range transfers {
			if to := before[t.New]; isReturning(to) {
				gains[to.ID] = append(gains[to.ID], TokenRange{From: Point(t.From), End: Point(t.To), Owner: before[t.Old].ID})
			}
		}
		if len(gains) == 0 {
			return ErrPoints
		}
		return next.addGains(gains, Move{Group: g, Healing: true})
	})
}

// RangesOf returns the ranges that a backend owns.
func (l *Layout) RangesOf(b *Backend) []TokenRange {
	return (&Layout{Members: l.Members}).unmovedRanges(b)
}

// unmovedRanges returns the ranges that a backend owns and that no other backend is copying.
func (l *Layout) unmovedRanges(b *Backend) (out []TokenRange) {
	if len(b.Points) == 0 {
		return nil
	}
	group, _ := l.ringGroup(b.Group)
	owned, _ := ring.Owned(group, slices.IndexFunc(group, func(o ring.Backend) bool { return o.ID == b.ID })) // fails only without points
	var copied []TokenRange
	for i := range l.Moves {
		for _, a := range l.Moves[i].TokenRanges {
			if l.Moves[i].Switched == 0 && a.Owner == b.ID {
				copied = append(copied, a)
			}
		}
	}
	for _, r := range subtractRanges(owned, copied) {
		out = append(out, TokenRange{From: Point(r.From), End: Point(r.To), Owner: b.ID})
	}
	return out
}

// distribute divides ranges among the backends that have room, and adds the moves. The kind argument holds the fields
// Group, Switched and Healing of those moves.
func (next draft) distribute(tokenRanges []TokenRange, kind Move, room Room) error {
	gains := make(map[foci.BackendID][]TokenRange)
	if err := next.divide(tokenRanges, kind, room, gains); err != nil {
		return err
	}
	return next.addGains(gains, kind)
}

// portion is the fraction of the ring that a backend receives.
type portion struct {
	to            foci.BackendID
	weight, limit float64
	share         float64
}

// divide cuts ranges into one portion for each backend that can receive them, and appends the portions to gains.
func (next draft) divide(tokenRanges []TokenRange, kind Move, room Room, gains map[foci.BackendID][]TokenRange) error {
	if len(tokenRanges) == 0 {
		return nil
	}
	portions, isAnyBusy := next.receivers(kind, room)
	fits := sharePortions(portions, (&Move{TokenRanges: tokenRanges}).Fraction())
	switch {
	case !fits && isAnyBusy:
		return ErrTargetsBusy
	case len(portions) == 0:
		return ErrNoTarget
	case !fits:
		return ErrNoRoom
	}
	portions = slices.DeleteFunc(portions, func(p portion) bool { return p.share == 0 })
	for _, a := range tokenRanges {
		// A cut at the very end of a range would add a ring point only to move a few objects.
		for len(portions) > 1 && a.onRing().Fraction() > portions[0].share+negligibleShare {
			if p := portions[0]; p.share > negligibleShare {
				cut := a.From + Point(math.Ldexp(p.share, 64))
				gains[p.to] = append(gains[p.to], TokenRange{From: a.From, End: cut, Owner: a.Owner})
				a.From = cut
			}
			portions = portions[1:]
		}
		gains[portions[0].to] = append(gains[portions[0].to], a)
		portions[0].share -= a.onRing().Fraction()
	}
	return nil
}

// negligibleShare is a fraction of the ring that is not worth a separate range.
const negligibleShare = 1e-9

// receivers returns an empty portion for each backend that can receive ranges in a move of the given kind. A backend
// has at most one move, and that move can gain ranges only if it is still copying and has the same origin (healing or
// an operator). isAnyBusy reports whether any backend was left out because of its move.
func (next draft) receivers(kind Move, room Room) (portions []portion, isAnyBusy bool) {
	for i := range next.Backends {
		b := &next.Backends[i]
		limit, works := room[b.ID]
		if b.Group != kind.Group || !works {
			continue
		}
		m, err := next.moveTo(b.ID)
		switch {
		case err != nil && len(b.Points) == 0 && kind.Switched == 0: // If the move to a returning backend is preempted, it starts again later with the backend's full share.
			continue
		case err != nil:
		case m.Switched != 0 || kind.Switched != 0 || m.Healing != kind.Healing:
			isAnyBusy = true
			continue
		default:
			limit -= m.Fraction()
		}
		portions = append(portions, portion{to: b.ID, weight: float64(b.Weight), limit: max(limit, 0)})
	}
	return portions, isAnyBusy
}

// sharePortions divides a fraction of the ring by weight, without exceeding any limit. It reports whether the fraction fits.
func sharePortions(portions []portion, fraction float64) bool {
	slices.SortStableFunc(portions, func(a, b portion) int { return cmp.Compare(a.limit/a.weight, b.limit/b.weight) })
	weights := 0.0
	for _, p := range portions {
		weights += p.weight
	}
	left := fraction
	for i := range portions {
		p := &portions[i]
		p.share = min(p.limit, left*p.weight/weights)
		left, weights = left-p.share, weights-p.weight
	}
	return left <= fraction*negligibleShare
}

// addGains adds ranges to the moves of their new owners. It creates the missing moves, which get the fields Group,
// Switched and Healing from the kind argument. For switched moves, the caller must record the switch.
func (next draft) addGains(gains map[foci.BackendID][]TokenRange, kind Move) error {
	group, index := next.ringGroup(kind.Group)
	var transfers []ring.Transfer
	for i := range group {
		gain := gains[group[i].ID]
		if len(gain) == 0 {
			continue
		}
		m, err := next.moveTo(group[i].ID)
		if err != nil {
			next.Moves = append(next.Moves, kind)
			m = &next.Moves[len(next.Moves)-1]
		}
		m.To, m.Began, m.TokenRanges = group[i].ID, next.Epoch, sortedRanges(append(m.TokenRanges, gain...))
		for _, a := range m.TokenRanges {
			transfers = append(transfers, ring.Transfer{Range: a.onRing(), New: i})
		}
	}
	if len(transfers) > 0 {
		if err := ring.Apply(group, transfers); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(group, func(b ring.Backend) bool { return len(b.Points) > foci.MaxPoints }) {
		return ErrPoints
	}
	if kind.Switched != 0 {
		next.setPoints(group, index)
	}
	return nil
}

func sortedRanges(tokenRanges []TokenRange) []TokenRange {
	slices.SortFunc(tokenRanges, func(a, b TokenRange) int { return cmp.Compare(a.From, b.From) })
	return tokenRanges
}
