package node

import (
	"cmp"
	"crypto/rand"
	"errors"
	"maps"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/store"
)

// hasDamagedLog reports whether the backend is open but rejects all requests because its log is damaged.
func (b servedBackend) hasDamagedLog() bool { return b.Backend != nil && b.LogDamage() != nil }

// isDamaged reports whether a damaged file kept the backend from opening.
func (r refusedBackend) isDamaged() bool { return r.why != nil && foci.KindOf(r.why) == foci.Corrupt }

// setAsideIfDamaged prepares a damaged backend for a refill. It closes the backend and moves its files into a
// subdirectory, after which the directory counts as emptied. It changes nothing if the layout would
// reject the refill. The caller holds mu.
func (bs *backendSet) setAsideIfDamaged(id foci.BackendID, accept bool) error {
	b, r := bs.find(id), bs.refusal(id)
	if !b.hasDamagedLog() && !r.isDamaged() {
		return nil
	}
	if _, err := claimNewGeneration(bs.layout.Load(), id, accept); err != nil {
		return err
	}
	if err := bs.checkNothingNested(id, cmp.Or(b.dir, r.dir)); err != nil {
		return err
	}
	if b.Backend != nil {
		if err := b.disk.Refusal(); err != nil {
			return err
		}
		r = refusedBackend{why: foci.Errorf(foci.Corrupt, "%v", b.LogDamage()), dir: b.dir, state: report.DiskDamaged}
		bs.setRefusal(id, r)
		bs.remove(id)
		err := b.close()
		bs.tasks.Go(b.disk.Close)
		if err != nil {
			return err
		}
	}
	kept, err := bs.setAside(r.dir)
	if err != nil {
		return err
	}
	event.Of(bs.log, event.Disk).Warn("the files of a damaged backend were set aside; delete them when the refill has finished, unless it needed --accept-loss", "backend", id.Short(), "dir", kept)
	r = refusedBackend{
		why: foci.Errorf(foci.NotReady, "the backend's damaged files were moved to %s", kept), dir: r.dir, state: report.DiskEmpty,
		emptied: true, isSetAside: true,
	}
	r.birth, err = foci.NewUUID(rand.Reader)
	bs.setRefusal(id, r)
	return err
}

// setAside calls [store.SetAside], unless the disk has just been unmounted.
func (bs *backendSet) setAside(dir string) (kept string, err error) {
	disk := bs.newDisk(dir, nil)
	defer disk.Release()
	if err := disk.Attach(); err != nil {
		return "", err
	}
	if !store.Exists(disk.FS(), dir) {
		return "", &foci.Error{Kind: foci.NotReady, Where: dir, Msg: "the damaged files are gone", Fix: "repeat the command"}
	}
	return store.SetAside(disk.FS(), dir, time.Unix(0, bs.cfg.Now()))
}

// checkNothingNested fails if a backend's directory contains the directory of the node or of another backend.
func (bs *backendSet) checkNothingNested(id foci.BackendID, dir string) error {
	others := []string{bs.cfg.Dir}
	for stored, other := range bs.id.Backends {
		if other != id {
			others = append(others, bs.resolveStoredPath(stored))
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

// setRefusal records why a backend is not served. The caller holds mu.
func (bs *backendSet) setRefusal(id foci.BackendID, r refusedBackend) {
	all := map[foci.BackendID]refusedBackend{}
	maps.Copy(all, bs.refusals())
	all[id] = r
	bs.refused.Store(&all)
}
