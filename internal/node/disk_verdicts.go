package node

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/disklife"
)

// This file performs those actions of package diskgen that change the layout or close a backend.

var errDecisionChanged = errors.New("the backend needs another action under this layout")

// resolve performs the decided action on a backend in the background. It retries until no such action is left.
func (ls *layoutService) resolve(id foci.BackendID) {
	ls.tasks.Go(func() {
		for attempt := 0; ls.running.Err() == nil; attempt++ {
			// The directory is looked up first, so that a verdict is never stored on a directory that was opened after the decision.
			l, b := ls.layout.Load(), ls.backends.find(id)
			d := ls.backends.detector.Decide(l, id)
			if l.Backend(id) == nil || !d.Action.NeedsNode() {
				return
			}
			err := ls.perform(id, b, d)
			if err == nil {
				return
			}
			if !errors.Is(err, errDecisionChanged) && ls.running.Err() == nil {
				ls.log.Warn("cannot yet refill a lost backend or return its disk to service; the node keeps trying", "backend", id.Short(), "err", err)
			}
			wait.For(ls.running, claimBackoff.Delay(attempt))
		}
	})
}

func (ls *layoutService) perform(id foci.BackendID, b servedBackend, decision diskgen.Decision) error {
	bs, action := ls.backends, decision.Action
	if b.Backend == nil { // The verdict has come before the backend is served.
		return errStarting
	}
	why := "backend " + id.Short() + " begins with a new directory"
	switch action {
	case diskgen.Close:
		return bs.closeWrongCopy(b, decision.Verdict)
	case diskgen.Forfeit:
		why = "a diverged copy of backend " + id.Short() + " has acknowledged writes"
	case diskgen.Reinstate:
		why = "backend " + id.Short() + " has its earlier directory again"
		if !bs.awaitObservers() {
			return errStarting
		}
	}
	_, err := ls.changeLayout(ls.running, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		switch d := bs.detector.Decide(l, id); {
		case d.Action != action:
			return nil, errDecisionChanged
		case action == diskgen.Reinstate:
			return l.EditMoves().Reinstate(id, d.Birth)
		default:
			return claim(l, id, d, false)
		}
	})
	if err == nil && action == diskgen.Reinstate {
		event.Of(ls.log, event.Disk).Info("the right disk has returned, and serves without a refill", "backend", id.Short(), "dir", b.dir)
	}
	return err
}

// closeWrongCopy stores a verdict, so that the directory fails the next check of the disk, and closes the backend.
func (bs *backendSet) closeWrongCopy(b servedBackend, v diskgen.Verdict) error {
	store, cause := b.Directory().ClearNew, disklife.Replaced
	if v == diskgen.Diverged {
		store, cause = b.Directory().SetDiverged, disklife.Diverged
	}
	if err := store(); err != nil {
		return err
	}
	bs.closeServed(b, cause, nil)
	return nil
}

// claim returns the layout that refills an open directory. An operator may claim a directory that has not received a
// new disk generation. That directory could be mistaken for its own predecessor, so in that case the predecessor is not
// allowed to return.
func claim(l *layout.Snapshot, id foci.BackendID, d diskgen.Decision, acceptLoss bool) (*layout.Layout, error) {
	switch {
	case d.Action == diskgen.Forfeit:
		return l.EditMoves().ClaimWithoutReturn(id, newBirth(), acceptLoss)
	case d.Verdict == diskgen.Diverged: // A refill of the open directory would merge its records.
		return nil, &foci.Error{
			Kind: foci.NotReady, Where: "backend " + id.Short(), Msg: "the node has not closed the diverged copy of the disk yet",
			Fix: "repeat the command; if it fails again, check that the disk is writable",
		}
	case d.HasAcknowledged, d.Action != diskgen.Claim:
		return l.EditMoves().ClaimWithoutReturn(id, d.Birth, acceptLoss)
	}
	return l.EditMoves().Claim(id, d.Birth, acceptLoss)
}
