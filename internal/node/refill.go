package node

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/disklife"
)

// This file serves foci backend refill.

// errNoNewRefill means that the requested refill is running, or that healing has finished it.
var errNoNewRefill = errors.New("the backend needs no further refill")

// refillBackend refills one backend. If the backend shares its disk, a request to merge applies only if this backend
// can be merged.
func (ls *layoutService) refillBackend(ctx context.Context, q *status.ChangeRequest, commit, sharesDisk bool) (*status.Change, error) {
	id, s := q.Refill, ls.backends.stateOf(q.Refill)
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, errExamining
	}
	// The operator may have replaced the disk since the last periodic check.
	ls.disks.checkDisk(ctx, id)
	ls.disks.awaitReopening(ctx, id)
	var done *status.Change
	var err error
	if !q.Merge.IsZero() && (!sharesDisk || ls.backends.refusal(id).life.CanMerge(listingOf(ls.layout.Load(), id))) {
		done, err = ls.merge(ctx, q, commit)
	} else if done, err = ls.changeMembersOrBucket(ctx, q, commit); err == nil && commit {
		// A vacant backend is created only after the commit. After a failure, the next check tries again.
		_ = ls.disks.advance(ctx, id, disklife.NoOrder)
	}
	if sharesDisk { // The extra backends wait for their main backend.
		ls.disks.awaitReopening(ctx, id)
	}
	if !errors.Is(err, errNoNewRefill) {
		return done, err
	}
	l := ls.layout.Load()
	running := slices.DeleteFunc(slices.Clone(l.Moves), func(m layout.Move) bool { return m.To != id })
	return &status.Change{Epoch: l.Epoch, Transfers: running.Transfers()}, nil
}

// awaitReopening waits while a disk check is reopening the backend. It stops waiting if the open turns out to be slow.
func (w *diskWatcher) awaitReopening(ctx context.Context, id foci.BackendID) {
	for {
		o := w.backends.refusal(id).opening
		if o == nil || o.former.why == nil || o.isSlow() || !wait.For(ctx, openPoll) {
			return
		}
	}
}

// lifeForRefill returns the disk state machine of a backend. A refill closes a backend whose log is damaged, so such a
// backend counts as closed.
func lifeForRefill(b servedBackend, r refusedBackend) disklife.Machine {
	switch {
	case b.hasDamagedLog():
		return b.life.Closed(disklife.LogDamaged)
	case b.Backend != nil:
		return b.life
	}
	return r.life
}

// buildRefill returns the layout that refills a backend, or [errNoNewRefill].
func (ls *layoutService) buildRefill(l *layout.Snapshot, id foci.BackendID, accept bool) (*layout.Layout, error) {
	bs, where := ls.backends, "backend "+id.Short()
	r, b := bs.refusal(id), bs.find(id)
	q := disklife.Request{Layout: listingOf(l, id), Record: (*bs.savedDisks.Load())[id], AcceptsLoss: accept, Creating: r.opening.birth()}
	why := r.why
	if b.Backend != nil && l.Backend(id) != nil {
		why = b.disk.Refusal()
		q.IsServed, q.Birth, q.IsLost = why == nil, b.Directory().Birth(), bs.lost(id) != nil
	}
	switch life := lifeForRefill(b, r); life.Plan(&q) {
	case disklife.Underway:
		return nil, errNoNewRefill
	case disklife.NameOffer:
		return takeBack(l, id, life.Offer)
	case disklife.NameNew:
		return claimNewGeneration(l, id, accept)
	case disklife.NameOpen:
		d := bs.detector.Decide(l, id)
		if d.Action == diskgen.Reinstate { // A refill would discard the proof that the directory is complete.
			return nil, errNoNewRefill
		}
		return claim(l, id, d, accept)
	case disklife.AcceptLoss:
		return l.EditMoves().AcceptLoss(id)
	case disklife.Unneeded:
		return nil, &foci.Error{Kind: foci.Invalid, Where: where, Msg: "the backend's directory is not lost, so the backend needs no refill", Fix: "use foci repair run to copy the records that a replica lacks"}
	}
	if why == nil {
		why = &foci.Error{Kind: foci.NotReady, Where: where, Msg: "this node does not serve the backend", Fix: "check the node's log for the reason"}
	}
	return nil, why
}

// claimNewGeneration returns the layout that gives a backend a new, random disk generation
// ([foci.Birth]). The caller uses it when the backend's directory is not initialized yet, and so has
// no generation of its own.
func claimNewGeneration(l *layout.Snapshot, id foci.BackendID, accept bool) (*layout.Layout, error) {
	birth := newBirth()
	if l.IsVacant(id) {
		return takeBack(l, id, birth)
	}
	return l.EditMoves().Claim(id, birth, accept)
}

// takeBack returns the layout that gives a vacant backend its share again. The moves count as an operator's moves, so
// they do not depend on the healing policy.
func takeBack(l *layout.Snapshot, id foci.BackendID, birth foci.Birth) (*layout.Layout, error) {
	next, err := l.EditHealing().TakeBack([]layout.Return{{ID: id, Birth: birth}})
	if errors.Is(err, layout.ErrTargetsBusy) {
		return nil, &foci.Error{
			Kind: foci.NotReady, Where: "backend " + id.Short(), Msg: "data is moving in the backend's group",
			Fix: "repeat the command when foci layout show lists no moves in group " + groupText(l.VacancyOf(id).Group),
		}
	}
	if err != nil {
		return nil, err
	}
	for i := range next.Moves {
		if next.Moves[i].To == id {
			next.Moves[i].Healing = false
		}
	}
	return next, nil
}

// reinitialize prepares a directory for a requested refill, and reports whether it has created the backend. The backend
// stays out of quorum until the layout names the new directory and the refill has finished. reinitialize changes
// nothing if the layout would reject a new directory. The caller holds the disk's turn lock.
func (w *diskWatcher) reinitialize(ctx context.Context, id foci.BackendID, accept bool) (begun bool, err error) {
	b := w.backends.find(id)
	order := lifeForRefill(b, w.backends.refusal(id)).RefillOrder(accept)
	if order == disklife.NoOrder {
		return false, nil
	}
	if _, err := claimNewGeneration(w.layout.Load(), id, accept); err != nil {
		return false, err
	}
	if b.Backend != nil {
		if err := cmp.Or(w.backends.checkNothingNested(id, b.dir), b.disk.Refusal()); err != nil {
			return false, err
		}
		w.backends.closeServed(b, disklife.LogDamaged, b.LogDamage())
		if err := b.disk.Refusal(); err != nil { // The files may still be open.
			return false, err
		}
	}
	if err := w.advance(ctx, id, order); err != nil {
		return false, err
	}
	if r := w.backends.refusal(id); r.why != nil && r.life.Offer.IsZero() {
		return false, r.why
	}
	b = w.backends.find(id)
	return b.Backend != nil && b.Directory().IsNew(), nil
}

// merge serves a refill that keeps the records of an outdated directory. The caller holds the disk's turn lock.
func (ls *layoutService) merge(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	bs, id := ls.backends, q.Refill
	l := ls.layout.Load()
	if l == nil || !bs.refusal(id).life.CanMerge(listingOf(l, id)) {
		return nil, nothingToMerge(id)
	}
	if _, err := claimNewGeneration(l, id, q.AcceptLoss); err != nil {
		return nil, err
	}
	if !commit {
		return ls.changeMembersOrBucket(ctx, q, false)
	}
	if err := ls.disks.advance(ctx, id, disklife.Merge); err != nil {
		return nil, err
	}
	ls.disks.awaitReopening(ctx, id)
	b := bs.find(id)
	if b.Backend == nil { // An ordinary refill would set the files aside.
		return nil, cmp.Or(bs.refusal(id).why, errStarting)
	}
	done, err := ls.changeMembersOrBucket(ctx, q, true)
	if lb := ls.layout.Load().Backend(id); err != nil && lb != nil && lb.Birth == b.Directory().Birth() {
		return nil, errNoNewRefill // The rollback detector has claimed the directory first.
	}
	return done, err
}

func nothingToMerge(id foci.BackendID) error {
	return &foci.Error{
		Kind: foci.Invalid, Where: "backend " + id.Short(), Msg: "the backend's directory holds no outdated data that can be merged",
		Fix: "run foci doctor to see the state of the disk",
	}
}
