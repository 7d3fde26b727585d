package fssim

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// audit reads everything. Each call compares its result with the model, as all calls do.
func (w *worker) audit() {
	if !w.host.ReadOnly && w.Chance(0.6) {
		w.reclaim(true) // Empty the trash first. If the trash lists anything that is still in use, the reads below then fail.
	}
	w.stat(fsformat.Root)
	w.auditInode(link{Ino: fsformat.Root}, mount.Attr{Mode: fsmodel.ModeDir})
}

func (w *worker) auditInode(l link, attr mount.Attr) {
	for _, name := range w.listXattrs(l.Ino) {
		w.getXattr(l.Ino, name)
	}
	switch attr.Mode & fsmodel.ModeType {
	case fsmodel.ModeSymlink:
		w.readTarget(l.Ino)
	case fsmodel.ModeRegular:
		if h := w.openLink(l, false); h != nil {
			w.readAt(h, 0, attr.Size+1)
			w.release(h)
		}
	case fsmodel.ModeDir:
		for _, e := range w.listDirectory(l.Ino) {
			w.auditInode(link{Dir: l.Ino, Name: e.Name, Ino: e.Ino}, w.lookupName(item{l.Ino, e.Name}))
		}
	}
}

// removeAll empties a directory.
func (w *worker) removeAll(dir ino) {
	for _, e := range w.listDirectory(dir) {
		if e.Ino.IsDir() {
			w.removeAll(e.Ino)
			w.rmdirName(item{dir, e.Name})
		} else {
			w.unlinkName(item{dir, e.Name})
		}
	}
}

// checkEmpty fails if the store holds more than an empty file system needs.
func (s *sim) checkEmpty() {
	var left []string
	for _, prefix := range []string{fsformat.BlockPrefix, fsformat.PagePrefix, fsformat.TrashPrefix, fsformat.SavedPrefix, fsformat.HeldPrefix} {
		left = append(left, s.store.keys(prefix)...)
	}
	left = slices.DeleteFunc(left, func(key string) bool {
		p, isPage := fsformat.ParsePageKey(key)
		// A mount that survives the loss of its session must delete its own stray blocks.
		if writer, stray := s.strays[key]; stray && (isPage || writer == nil || !writer.unmounted) {
			return true
		}
		return isPage && (p.Kind == fsformat.RenamePage || p.Kind == fsformat.DirectoryPage && p.Ino(0) == fsformat.Root)
	})
	if len(left) > 0 {
		s.fail("all files are deleted, but the store still holds %q", left)
	}
}

// replayAllowance is the time that a takeover may take beyond one TTL, as a share of the TTL.
const replayAllowance = 0.35

// checkTakeover kills a host that holds the root directory's lease, and measures how long another
// host has to wait for that lease.
func (s *sim) checkTakeover() {
	node := mount.NewNode{Mode: fsmodel.ModeRegular}
	victim, survivor := s.newHost(false), s.newHost(false)
	s.runOn(victim, func(w *worker) {
		w.reclaim(false) // No other dead session may add to the delay.
		w.create(item{fsformat.Root, "victim"}, node)
		w.sleep(w.UpTo(2 * w.config.FlushInterval))
	})
	victim.stop()
	start, limit := s.Now, time.Duration(float64(s.super.TTL)*(1+replayAllowance))
	s.runOn(survivor, func(w *worker) {
		w.create(item{fsformat.Root, "survivor"}, node)
		if s.Now-start > limit {
			s.fail("a dead mount delayed %v by %v, and the limit is %v", survivor, s.Now-start, limit)
		}
		s.counts.Takeovers++
		w.shutdown()
	})
	survivor.stop()
}
