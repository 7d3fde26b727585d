package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// This file has the node's part in moving a disk to another group. See [layout.Reservation].

const (
	reservationsEvery = time.Second
	// reservationRetry is the pause after an attempt that has failed for a reason other than running moves.
	reservationRetry = 15 * time.Second
)

// errStillOpen means that a backend has left the layout, and that the node is about to close the backend.
var errStillOpen error = &foci.Error{Kind: foci.Busy, Msg: "the former backend is still open"}

// checkReservations rejects a new reservation if this node could not restart with the disk in the target group.
func (bs *backendSet) checkReservations(next *layout.Layout) error {
	for _, r := range next.Reservations() {
		if r.Node != bs.self || bs.layout.Load().Backend(r.ID) != nil {
			continue
		}
		setting, dir := bs.cfg.GroupFixedBy, filepath.Clean(bs.find(r.Old).dir)
		if slices.ContainsFunc(bs.cfg.Backends, func(b Backend) bool { return b.Group != 0 && filepath.Clean(b.Dir) == dir }) {
			setting = "the group in the [[backend]] section of " + dir + ", or the flag --group,"
		}
		if setting != "" {
			return &foci.Error{
				Kind: foci.Invalid, Where: "node " + bs.nameOf(bs.self), Msg: setting + " prevents a move to group " + groupText(r.Target),
				Fix: "remove that setting, restart the node and repeat the command",
			}
		}
	}
	return nil
}

// fulfillReservations gives this node's drained disks their new groups, and deletes the directories of former reservations.
func (ls *layoutService) fulfillReservations(ctx context.Context) {
	var done foci.Epoch
	isNew := func(l *layout.Snapshot) bool { return l.Epoch != done }
	for pause := reservationsEvery; ls.layout.Await(ctx, isNew) && wait.For(ctx, pause); {
		l := ls.layout.Load()
		if ls.guard.divergence() != nil || ls.nodeDir.Refusal() != nil {
			continue
		}
		pause = reservationsEvery
		switch err := errors.Join(ls.replaceDrained(ctx, l), ls.backends.deleteFormerReservations()); {
		case err == nil:
			done = l.Epoch
		case foci.KindOf(err) != foci.Busy && ctx.Err() == nil:
			event.Of(ls.log, event.Layout).Warn("a disk cannot finish its move to another group yet; the node keeps trying", "err", err)
			pause = reservationRetry
		}
	}
}

// replaceDrained replaces the reservations whose old backends have left the layout.
func (ls *layoutService) replaceDrained(ctx context.Context, l *layout.Snapshot) error {
	var change layout.Change
	for _, r := range l.Reservations() {
		if r.Node != ls.self || l.Node(r.Node).Leaving {
			continue
		}
		if l.Backend(r.Old) != nil { // The node must not serve its old and its new group at once.
			return nil
		}
		if err := ls.backends.emptyDrained(&r); err != nil {
			return err
		}
		change.Remove = append(change.Remove, r.ID)
		change.AddBackends = append(change.AddBackends, layout.Backend{Node: r.Node, Group: r.Target, Weight: r.Weight, Dir: r.DataDir})
	}
	if len(change.Remove) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	why := fmt.Sprintf("node %s joins group %d", ls.nameOf(ls.self), change.AddBackends[0].Group)
	_, err := ls.changeLayout(ctx, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		next, err := l.EditMembers().Change(&change, rand.Reader)
		if err != nil {
			return nil, err
		}
		return next, ls.checkReplacement(ctx, l, next)
	})
	return foci.Except(err, foci.NotFound) // NotFound means that an administrator has removed a reservation, so there is a newer layout.
}

// checkReplacement checks the directories, the compliance rules and the space for the backends that replace reservations.
func (ls *layoutService) checkReplacement(ctx context.Context, l *layout.Snapshot, next *layout.Layout) error {
	if err := ls.backends.checkNewDirs(next); err != nil {
		return err
	}
	if err := groupcheck.CheckBackends(ctx, inventoryTaker{ls}, l, next); err != nil {
		return err
	}
	impact, err := ls.impactOf(ctx, l, next)
	if impact != nil && !impact.Fits {
		return &foci.Error{Kind: foci.TooLarge, Msg: "the disk is too small for its share of the new group", Fix: "free some space, or add another backend to that group"}
	}
	return err
}

// emptyDrained deletes the files of a reservation's old backend, which has left the layout.
func (bs *backendSet) emptyDrained(r *layout.Reservation) error {
	if bs.refusal(r.Old).opening != nil || bs.find(r.Old).Backend != nil {
		return errStillOpen
	}
	if err := bs.releaseDrained(r); err != nil {
		return err
	}
	if r.DataDir != "" {
		return datadir.Empty(bs.cfg.FS, bs.cfg.resolve(r.DataDir), r.Old)
	}
	for _, b := range bs.cfg.Backends {
		if err := datadir.Empty(bs.cfg.FS, b.Dir, r.Old); err != nil {
			return err
		}
	}
	return datadir.Delete(bs.cfg.FS, bs.cfg.resolve("backend-"+r.Old.Short()), r.Old)
}

// releaseDrained removes a reservation's old backend from the identity file. It fails if the recorded directory does
// not hold that backend, because the disk may then be unmounted, and the new backend would fill the file system that
// holds the mount point.
func (bs *backendSet) releaseDrained(r *layout.Reservation) error {
	bs.mu.Lock()
	recorded := maps.Clone(bs.id.Backends)
	bs.mu.Unlock()
	for stored, id := range recorded {
		if id != r.Old {
			continue
		}
		dir := bs.cfg.resolveStoredPath(stored)
		if datadir.Held(bs.cfg.FS, dir) != id { // The disk may hang, so mu is not held.
			return &foci.Error{
				Kind: foci.NotReady, Where: dir, Msg: "the directory does not hold the drained backend " + id.Short(),
				Fix: "mount the directory's disk; if the disk is lost, run foci backend remove " + r.ID.Short() + ", and add its replacement to group " + groupText(r.Target) + " with foci backend add",
			}
		}
		bs.mu.Lock()
		defer bs.mu.Unlock()
		maps.DeleteFunc(bs.id.Backends, func(_ string, has foci.BackendID) bool { return has == id })
		return bs.save()
	}
	return nil
}

// deleteFormerReservations deletes the directories of the reservations that have left the layout.
func (bs *backendSet) deleteFormerReservations() error {
	names, err := bs.cfg.FS.List(bs.cfg.Dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, ok := layout.ParseReservationDir(name); !ok {
			continue
		}
		dir := bs.cfg.resolve(name)
		id := datadir.Held(bs.cfg.FS, dir)
		if id.IsZero() || bs.layout.Load().Backend(id) != nil {
			continue
		}
		if bs.find(id).Backend != nil {
			return errStillOpen
		}
		if err := datadir.Delete(bs.cfg.FS, dir, id); err != nil {
			return err
		}
	}
	return nil
}
