package node

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/store"
)

// hasDamagedLog reports whether the backend is open but rejects all requests because its log is damaged.
func (b servedBackend) hasDamagedLog() bool { return b.Backend != nil && b.LogDamage() != nil }

// setAside moves the files of a closed backend into a subdirectory.
func (w *diskWatcher) setAside(o *opening) error {
	if err := w.backends.checkNothingNested(o.id, o.dir); err != nil {
		return err
	}
	if !store.Exists(o.disk.FS(), o.dir) {
		return &foci.Error{Kind: foci.NotReady, Where: o.dir, Msg: "the damaged files are gone", Fix: "repeat the command"}
	}
	kept, err := store.SetAside(o.disk.FS(), o.dir, time.Unix(0, w.cfg.Now()))
	if err == nil {
		event.Of(w.log, event.Disk).Warn("the files of a damaged backend were set aside; delete them when the refill has finished, but keep them if the refill needed --accept-loss", "backend", o.id.Short(), "dir", kept)
	}
	return err
}

// checkNothingNested fails if a backend's directory contains the directory of the node or of another backend.
func (bs *backendSet) checkNothingNested(id foci.BackendID, dir string) error {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	others := []string{bs.cfg.Dir}
	for stored, other := range bs.id.Backends {
		if other != id && !datadir.IsExtra(stored) {
			others = append(others, bs.cfg.resolveStoredPath(stored))
		}
	}
	for _, other := range others {
		outer, errOuter := filepath.Abs(dir)
		inner, errInner := filepath.Abs(other)
		if err := errors.Join(errOuter, errInner); err != nil {
			return err
		}
		if rel, err := filepath.Rel(outer, inner); err == nil && filepath.IsLocal(rel) {
			return &foci.Error{
				Kind: foci.Invalid, Where: dir, Msg: "the damaged directory cannot be emptied, because it contains " + other,
				Fix: "replace the backend with foci backend add and foci backend remove",
			}
		}
	}
	return nil
}
