package fssim

import (
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// backup is a copy of a file system, and the state that the copy must have.
type backup struct {
	objects []mount.Object
	model   *fsmodel.FS
}

// takeBackup copies the metadata during a freeze, and the blocks after the thaw. Each object is
// copied at a different moment.
func (w *worker) takeBackup() {
	w.patient = true
	w.sleep(w.UpTo(20 * w.think))
	w.ownFreeze()
	defer func() { w.host.freezing = false }()
	var b backup
	if w.freezeStep("freeze", (*mount.Call).Freeze, &b.model) != nil {
		return
	}
	for _, prefix := range []string{fsformat.SuperKey, fsformat.CounterKey, fsformat.CatalogKey, fsformat.PagePrefix, fsformat.TrashPrefix} {
		w.copyObjects(&b, prefix)
	}
	thawErr := w.freezeStep("thaw", (*mount.Call).Thaw, nil)
	w.sleep(w.UpTo(w.super.TTL / 2))
	w.copyObjects(&b, fsformat.BlockPrefix)
	if w.freezeStep("end the freeze", (*mount.Call).EndFreeze, nil) == nil && thawErr == nil {
		w.backup = &b
	}
}

// freezeStep makes one call of a freeze. If the model argument is not nil, freezeStep stores the model's state at the
// end of the call in it.
func (w *worker) freezeStep(name string, step func(*mount.Call) error, model **fsmodel.FS) error {
	c := w.call("%s", name)
	return c.do(func() error {
		err := step(c.Call)
		if model != nil {
			*model = w.history.current()
		}
		if w.faulty && (err == mount.ESTALE || err == mount.EAGAIN) {
			return err
		}
		return c.succeeds(err)
	})
}

func (w *worker) copyObjects(b *backup, prefix string) {
	for _, key := range w.store.keys(prefix) {
		w.sleep(w.UpTo(5 * maxLatency))
		if o := w.store.object(key); o.exists {
			b.objects = append(b.objects, mount.Object{Key: key, Data: o.data})
		}
	}
}

// checkBackup restores the backup into an empty store, and audits it there.
func (s *sim) checkBackup() {
	s.trace("the backup is restored")
	s.counts.Backups++
	model := s.backup.model.Clone()
	for id := range s.history.sessions {
		model.DropLocks(uint64(id))
	}
	s.reset(s.backup.objects, model)
	s.runAlone(false, (*worker).audit)
}
