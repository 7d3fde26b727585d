package fssim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// snapshot is a named snapshot, and the state that it must show.
type snapshot struct {
	generation fsformat.Generation
	model      *fsmodel.FS
	doomed     bool // doomed reports that a worker has begun to remove the snapshot.
}

// manageSnapshots takes, reads and removes snapshots while the other workers change the file system.
func (w *worker) manageSnapshots() {
	w.patient = true
	for w.snapshotsLeft > 0 && w.budget > 0 {
		w.snapshotsLeft--
		next := w.budget - w.Rand.IntN(50)
		for deadline := w.Now + 4*w.super.TTL; w.budget > max(next, 0) && w.Now < deadline; {
			w.sleep(w.think + 10*maxLatency)
		}
		if w.takeSnapshot(); len(w.snapshots) == 0 {
			continue
		}
		if w.Chance(0.3) {
			w.readSnapshot(pick(w.sim, w.snapshots))
		}
		if w.Chance(0.3) {
			w.removeSnapshot(pick(w.sim, w.snapshots))
		}
	}
}

func (w *worker) takeSnapshot() {
	w.ownFreeze()
	defer func() { w.host.freezing = false }()
	if !w.store.object(fsformat.CatalogKey).exists || w.Chance(0.1) {
		w.upgrade()
	}
	var result mount.SnapshotResult
	c := w.call("create a snapshot")
	err := c.do(func() error {
		err := c.CreateSnapshot(mount.SnapshotRequest{}, &result)
		if w.faulty && slices.Contains([]error{mount.ESTALE, mount.EAGAIN, mount.ENOSPC, mount.EOPNOTSUPP}, err) {
			return err // EOPNOTSUPP means that the upgrade has failed.
		}
		return c.succeeds(err)
	})
	if err != nil {
		return
	}
	state := w.history.generationEnds[result.Generation]
	if state < c.first {
		w.fail("%v returned a snapshot from before the call", c)
	}
	w.counts.Snapshots++
	w.snapshots = append(w.snapshots, &snapshot{generation: result.Generation, model: w.history.states[state].fs})
}

// upgrade converts the file system to format 2, and sometimes counts its inodes in a temporary snapshot.
func (w *worker) upgrade() {
	if w.freezeStep("freeze", (*mount.Call).Freeze, nil) != nil {
		return
	}
	w.freezeStep("upgrade", (*mount.Call).Upgrade, nil)
	var census mount.Census
	var taken fsformat.Snapshot
	counting := w.Chance(0.7) && w.freezeStep("begin a census", func(c *mount.Call) error { return c.BeginCensus(&census) }, nil) == nil &&
		w.freezeStep("take a snapshot", func(c *mount.Call) (err error) { taken, err = c.TakeSnapshot(); return err }, nil) == nil
	if w.freezeStep("end the freeze", (*mount.Call).EndFreeze, nil); counting {
		w.freezeStep("count the inodes", func(c *mount.Call) error { return c.CountInodes(&census, taken.Generation) }, nil)
	}
}

// noteCatalog records the state of the model at the moment when the stored generation rises.
func (h *history) noteCatalog(data []byte) {
	catalog, _ := fsformat.DecodeCatalog(data)
	for len(h.generationEnds) < int(catalog.Generation) {
		h.generationEnds = append(h.generationEnds, h.last())
	}
}

// ownFreeze waits until no other worker of the host is in the steps of a freeze.
func (w *worker) ownFreeze() {
	w.until(func() bool { return !w.host.freezing })
	w.host.freezing = true
}

func (w *worker) removeSnapshot(s *snapshot) {
	s.doomed = true
	w.snapshots = slices.DeleteFunc(w.snapshots, func(o *snapshot) bool { return o == s })
	w.freezeStep(fmt.Sprint("remove snapshot ", s.generation), func(c *mount.Call) error { return c.RemoveSnapshot(s.generation) }, nil)
	if w.Chance(0.7) {
		w.freezeStep("free snapshots", (*mount.Call).FreeSnapshots, nil)
	}
}

// checkSnapshots reads and removes the snapshots in a random order, so most are read after others have been removed.
func (w *worker) checkSnapshots() {
	for len(w.snapshots) > 0 {
		s := pick(w.sim, w.snapshots)
		reader := w.readSnapshot(s)
		w.until(func() bool { return reader.ended })
		w.removeSnapshot(s)
	}
	// A crash can leave a snapshot that the simulator does not track.
	catalog, _ := fsformat.DecodeCatalog(w.store.object(fsformat.CatalogKey).data)
	for _, s := range catalog.Visible() {
		w.removeSnapshot(&snapshot{generation: s.Generation})
	}
	w.freezeStep("free snapshots", (*mount.Call).FreeSnapshots, nil)
}

// readSnapshot mounts a snapshot on a new host, and starts a worker there that compares everything with the model.
func (s *sim) readSnapshot(snap *snapshot) *process {
	config := s.config
	config.ReadOnly, config.Snapshot = true, snap.generation
	h := s.startHost(config)
	return h.spawn(func(w *worker) {
		w.patient = true
		snapshotReader{w, snap}.compare(fsformat.Root)
		s.counts.SnapshotsRead++
		s.After(0, h.stop)
	})
}

// snapshotReader compares a snapshot with its model. The reader of a removed snapshot may get errors, but no
// wrong results.
type snapshotReader struct {
	*worker
	*snapshot
}

// expect makes a call, which returns errDiffers for a wrong result. It reports whether the call succeeded.
func (r snapshotReader) expect(what string, i ino, attempt func(*mount.Call) error) bool {
	c := r.call("%s of %x in snapshot %d", what, i, r.generation)
	err := c.do(func() error { return attempt(c.Call) })
	if err != nil && !(r.doomed && err == mount.ESTALE) {
		r.fail("%v: the snapshot has changed: %v", c, err)
	}
	return err == nil
}

func (r snapshotReader) compare(i ino) {
	n := r.model.Inode(fsmodel.Ino(i))
	r.expect("attributes", i, func(c *mount.Call) error {
		attr, err := c.GetAttr(i)
		if err != nil {
			return err
		}
		names, _ := c.ListXattr(i)
		equal := modelAttr(attr) == n.Attr && slices.Equal(names, slices.Sorted(maps.Keys(n.Xattrs)))
		for _, name := range names {
			value, _ := c.GetXattr(i, name)
			equal = equal && string(value) == n.Xattrs[name]
		}
		target, _ := c.Readlink(i)
		want, _ := r.model.Readlink(fsmodel.Ino(i))
		return same(equal && target == want)
	})
	switch n.Mode & fsmodel.ModeType {
	case fsmodel.ModeRegular:
		r.compareContent(i, n)
	case fsmodel.ModeDir:
		r.compareEntries(i, n)
	}
}

func (r snapshotReader) compareEntries(dir ino, n *fsmodel.Inode) {
	found, after := map[string]fsmodel.Ino{}, uint64(0)
	listed := r.expect("entries", dir, func(c *mount.Call) error {
		for {
			entries, err := c.ReadDir(dir, after, 100)
			if err != nil {
				return err
			}
			if len(entries) == 0 {
				return same(maps.Equal(found, n.Entries))
			}
			for _, e := range entries {
				found[e.Name], after = fsmodel.Ino(e.Ino), e.Offset
			}
		}
	})
	if listed {
		for _, name := range slices.Sorted(maps.Keys(found)) {
			r.compare(ino(found[name]))
		}
	}
}

func (r snapshotReader) compareContent(i ino, n *fsmodel.Inode) {
	var h *mount.Handle
	if !r.expect("open", i, func(c *mount.Call) (err error) { h, _, err = c.Open(i, nil); return err }) {
		return
	}
	r.expect("content", i, func(c *mount.Call) error {
		buf := make([]byte, n.Size+1)
		count, pieces, err := c.Read(h, 0, buf)
		if err != nil {
			return err
		}
		for _, p := range pieces {
			block := r.store.object(p.Block.Key())
			if len(block.data) < p.BlockOff+p.Len {
				return mount.ESTALE
			}
			copy(buf[p.FileOff:], block.data[p.BlockOff:][:p.Len])
		}
		return same(bytes.Equal(buf[:count], n.Data))
	})
}
