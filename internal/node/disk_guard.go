package node

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// This file applies [diskhealth.Guard] twice: when a request adds a disk, and whenever the node is about to create a disk.

// diskGuard is set during startup, and never changes.
type diskGuard struct {
	diskhealth.Guard
	keys hardware.Keys
}

func (e *env) volumeOf(path string) hardware.Volume { return hardware.Of(e.cfg.FS, path) }

func (e *env) setGuard(hasList bool) {
	e.newDisks.Guard = e.cfg.Guard
	e.newDisks.HasList, e.newDisks.Setting = hasList, cmp.Or(e.cfg.Guard.Setting, "--allow-system-disk")
	e.newDisks.keys = hardware.FindKeys(e.volumeOf, e.cfg.Dir, e.cfg.MasterKeyFile)
}

// checkNewDisk returns an error unless a request may add a disk in dir.
func (bs *backendSet) checkNewDisk(dir string) error {
	isReplacement := false
	for _, r := range bs.refusals() {
		isReplacement = isReplacement || filepath.Clean(r.dir) == filepath.Clean(dir)
	}
	v := bs.volumeOf(dir)
	place := bs.newDisks.keys.Place(&v)
	err := bs.newDisks.Check(dir, place, isReplacement)
	// The configured directories were already checked at startup, when it was known which of them replace a disk.
	if err != nil && slices.ContainsFunc(bs.cfg.Backends, func(b Backend) bool { return b.Dir == dir }) {
		return bs.newDisks.Check(dir, place, true)
	}
	return err
}

// inspectPlace records whether the node may create the backend in the directory that the inspection has found. The disk has been
// accepted already, but may have been unmounted since. An extra backend depends only on its main backend.
func (o *opening) inspectPlace() {
	if content := o.view.Content; content != diskhealth.Nothing && content != diskhealth.OtherFiles || datadir.IsExtra(o.dir) {
		return
	}
	g, v := &o.env.newDisks, o.env.volumeOf(o.dir)
	place := g.keys.Place(&v)
	o.misplaced = g.Check(o.dir, place, true)
	if b := o.layout.Backend(o.id); o.misplaced != nil && b != nil && b.IsMain() && b.Size == 0 && !o.site.IsKnown { // The disk has never existed.
		o.misplaced = g.Check(o.dir, place, false)
	}
	if o.misplaced == nil && o.disk.IsDisplaced() { // The mount has changed since the directory was inspected.
		o.misplaced = vfs.ErrDisplaced
	}
	o.facts.Sight.IsMisplaced = o.misplaced != nil
}
