package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// This file serves foci backend refill.

// errNoNewRefill means that the requested refill is running, or that healing has finished it.
var errNoNewRefill = errors.New("the backend needs no further refill")

// refill serves a request to refill one of this node's backends.
func (ls *layoutService) refill(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	q.Refill = cmp.Or(q.Refill, q.Merge)
	id, s := q.Refill, ls.backends.stateOf(q.Refill)
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, &foci.Error{Kind: foci.Busy, Where: "backend " + id.Short(), Msg: "the node is still examining or emptying the disk", Fix: "repeat the command later"}
	}
	// The operator may have replaced the disk since the last periodic check.
	ls.backends.checkDisk(ctx, id)
	ls.backends.awaitReopening(ctx, id)
	var done *status.Change
	var err error
	if !q.Merge.IsZero() {
		done, err = ls.merge(ctx, q, commit)
	} else if done, err = ls.changeMembersOrBucket(ctx, q, commit); err == nil && commit {
		ls.backends.checkRefused(ctx, id) // A vacant backend is created only after the commit.
	}
	if !errors.Is(err, errNoNewRefill) {
		return done, err
	}
	l := ls.layout.Load()
	running := slices.DeleteFunc(slices.Clone(l.Moves), func(m layout.Move) bool { return m.To != id })
	return &status.Change{Epoch: l.Epoch, Transfers: running.Transfers()}, nil
}

// awaitReopening waits while a disk check is reopening the backend. It stops waiting if the open turns out to be slow.
func (bs *backendSet) awaitReopening(ctx context.Context, id foci.BackendID) {
	for {
		o := bs.refusal(id).opening
		if o == nil || o.former.why == nil || bs.isSlow(o) || !wait.For(ctx, openPoll) {
			return
		}
	}
}

// buildRefill returns the layout that refills a backend, or [errNoNewRefill].
func (ls *layoutService) buildRefill(l *layout.Snapshot, id foci.BackendID, accept bool) (*layout.Layout, error) {
	b, r, lb := ls.backends.find(id), ls.backends.refusal(id), l.Backend(id)
	isNamed := lb != nil && !lb.Birth.IsZero() && (lb.Birth == r.birth || r.opening != nil && lb.Birth == r.opening.birth)
	switch {
	case isNamed && !accept && l.MoveTo(id) != nil:
		return nil, errNoNewRefill
	case l.IsVacant(id) && r.emptied:
		return takeBack(l, id, r.birth)
	case b.Backend == nil && r.emptied, b.hasDamagedLog(), r.isDamaged():
		return claimNewGeneration(l, id, accept)
	case b.Backend == nil && r.why != nil:
		return nil, r.why
	case b.Backend == nil, lb == nil:
		return nil, &foci.Error{Kind: foci.NotReady, Where: "backend " + id.Short(), Msg: "this node does not serve the backend", Fix: "check the node's log for the reason"}
	case b.disk.Refusal() != nil:
		return nil, b.disk.Refusal()
	}
	birth, isLost, isFilling := b.Directory().Birth(), ls.backends.lost(id) != nil, l.MoveTo(id) != nil
	switch {
	case isFilling && accept && (!isLost || lb.Birth == birth):
		return l.EditMoves().AcceptLoss(id)
	case isFilling && lb.Birth == birth:
		return nil, errNoNewRefill
	case isLost:
		return l.EditMoves().Claim(id, birth, accept)
	case !birth.IsZero() && birth == (*ls.backends.savedDisks.Load())[id].Offered:
		return nil, errNoNewRefill
	}
	return nil, &foci.Error{Kind: foci.Invalid, Where: "backend " + id.Short(), Msg: "the backend's directory is not lost, so the backend needs no refill", Fix: "use foci repair run to copy the records that a replica lacks"}
}

// claimNewGeneration returns the layout that gives a backend a new, random disk generation
// ([foci.Birth]). The caller uses it when the backend's directory is not initialized yet, and so has
// no generation of its own.
func claimNewGeneration(l *layout.Snapshot, id foci.BackendID, accept bool) (*layout.Layout, error) {
	birth, err := foci.NewUUID(rand.Reader)
	if err != nil {
		return nil, err
	}
	if l.IsVacant(id) {
		return takeBack(l, id, birth)
	}
	return l.EditMoves().Claim(id, birth, accept)
}

// takeBack returns the layout that gives a vacant backend its share again. The moves are the operator's, so they do not
// depend on the healing policy.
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

// reinitialize reopens a backend in its emptied or damaged directory. The backend stays out of quorum
// until the layout records the new directory's disk generation and the backend has been refilled.
// reinitialize creates nothing if the layout would reject the new directory, or if the backend is vacant.
func (bs *backendSet) reinitialize(id foci.BackendID, accept bool) (begun bool, err error) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if err := bs.setAsideIfDamaged(id, accept); err != nil {
		return false, err
	}
	l := bs.layout.Load()
	r, lb := bs.refusal(id), l.Backend(id)
	if lb == nil || !r.emptied || bs.find(id).Backend != nil {
		return false, nil
	}
	if _, err := claimNewGeneration(l, id, accept); err != nil {
		return false, err
	}
	if !slices.Contains(bs.id.Anew, id) { // save first: the node may crash before the layout records the new directory
		bs.id.Anew = append(bs.id.Anew, id)
		if err := bs.save(); err != nil {
			return false, err
		}
	}
	// Healing may be about to commit the offered generation. If the directory has that generation, either claim fits.
	o := bs.newOpening(id, r.dir, l, false)
	o.former, o.birth = r, r.birth
	if lb.Birth == r.birth {
		o.birth, _ = foci.NewUUID(rand.Reader) // The system's random source does not fail.
	}
	if bs.run(o); o.opened.Backend == nil {
		bs.setRefusal(id, o.refusal)
		return false, o.refusal.why
	}
	bs.startServing(o, true)
	bs.clearRefusal(id)
	bs.recordDisks()
	return true, nil
}
