package node

import (
	"cmp"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/bucketsetup"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/store"
)

// adopt persists a newer layout before the node serves requests under it. It saves the layout in the
// node's directory, and makes each backend reject the writes that were planned before their token
// range last changed owners.
func (ls *layoutService) adopt(s *layout.Snapshot) error {
	ls.backends.joining.Lock()
	defer ls.backends.joining.Unlock()
	if err := ls.checkLayout(s.Layout); err != nil {
		return err
	}
	ls.enforceRevocations(s.Layout) // A node that cannot save the layout must still refuse a revoked client.
	// Write the disks' copies of the layout first, because a restart uses the layout in the node's directory without
	// checking those copies.
	err := ls.copies.store(ls.layout.Load(), s)
	if err == nil {
		err = identity.SaveLayout(ls.nodeDir.FS(), ls.cfg.Dir, identity.LayoutFile, s)
	}
	if err != nil {
		ls.unsaved.Store(&unsavedLayout{s.Layout, err})
		return err
	}
	ls.unsaved.Store(nil)
	ls.useDataKeys(s.Layout)
	ls.adopting.Store(uint64(s.Epoch))
	ls.backends.openAdded(s)
	var forgotten error // a backend that was just opened may have used an epoch that is missing from the history of s
	previous := ls.layout.Load()
	for _, b := range ls.backends.list() {
		b.disk.Apply(func() { ls.backends.advanceLayout(b.Backend, previous, s) })
		forgotten = cmp.Or(forgotten, s.CheckNotDiscarded(b.Epoch()))
	}
	if forgotten == nil && ls.guard.diverged.Swap(nil) != nil {
		_ = ls.nodeDir.FS().Remove(filepath.Join(ls.cfg.Dir, identity.RefusedFile)) // the file may not exist
	}
	return nil
}

// advanceLayout takes a backend from one layout to the next. If the backend's disk is hung, advanceLayout runs
// when the disk recovers. By then the node may have adopted a later layout.
func (bs *backendSet) advanceLayout(b *store.Backend, previous, next *layout.Snapshot) {
	sealed := b.Epoch()
	bs.adoptLayout(b, next)
	current := bs.layout.Load()
	mayBeJoining := current != nil && current.Epoch >= next.Epoch && current.Regroup != nil
	if current == nil || current.MoveTo(b.ID()) == nil && !mayBeJoining { // otherwise the backend may hold newer objects
		bucketsetup.ForgetFormer(bs.running, bs.log, b, previous, next, sealed)
	}
}

// checkLayout returns an error if the node must not adopt l. If either l or the current layout may
// have lost committed changes, the node stays out of quorum until the keepers are recovered, even
// across restarts.
func (ls *layoutService) checkLayout(l *layout.Layout) error {
	current := ls.layout.Load()
	if current == nil {
		return nil
	}
	if d := ls.guard.diverged.Load(); d != nil && l.Lineage == current.Lineage {
		return d.err
	}
	err := l.Follows(current.Layout)
	for _, b := range ls.backends.list() {
		err = cmp.Or(err, l.CheckNotDiscarded(b.Epoch()))
	}
	switch {
	case err == nil:
	case ls.cfg.Role != foci.RoleData && foci.KindOf(err) == foci.NotReady && l.Epoch > current.Epoch:
		return nil // this node stores nothing under either layout
	case foci.KindOf(err) != foci.NotReady || ls.cfg.Role != foci.RoleData:
		ls.log.Warn("this node rejected the layout of another node", "epoch", current.Epoch, "other", l.Epoch, "err", err)
	case ls.guard.markDiverged(err, l.Epoch):
		if err := identity.SaveLayout(ls.nodeDir.FS(), ls.cfg.Dir, identity.RefusedFile, l); err != nil {
			ls.log.Warn("cannot save the layout conflict: after a restart this node counts toward quorums until it sees the other layout again", "err", err)
		}
	}
	return err
}

// recheckRefusedLayout rechecks the rejected layout that kept the node out of quorum before its restart.
func (ls *layoutService) recheckRefusedLayout() {
	l, err := identity.LoadLayout(ls.nodeDir.FS(), ls.cfg.Dir, identity.RefusedFile)
	current := ls.layout.Load()
	switch {
	case err != nil:
		ls.log.Warn("this node counts toward quorums until it sees a conflicting layout", "err", err)
	case l != nil && current != nil && l.Epoch >= current.Epoch && !identity.SameLayout(l, current.Layout):
		_ = ls.checkLayout(l) // checkLayout logs the reason
	}
}
