package fssim

import (
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// renameWatched renames a directory while another host keeps looking it up. That host trusts the name only after
// a time without such changes, which the other operations rarely leave.
func (w *worker) renameWatched() {
	other := pick(w.sim, w.hosts)
	if w.watched || w.host.ReadOnly || other == w.host || other.ReadOnly || other.Snapshot != 0 {
		return
	}
	w.watched = true
	it := item{fsformat.Root, "watched"}
	w.create(it, mount.NewNode{Mode: fsmodel.ModeDir})
	if other.stopped {
		return
	}
	at, pause := w.Now+w.super.TTL, oneOf(w.sim, 5*maxLatency, w.super.TTL/10)
	other.spawn(func(w *worker) {
		w.sleep(max(at-5*pause-w.Now, 0))
		for range 25 {
			w.lookupName(it)
			w.sleep(w.UpTo(pause))
		}
	})
	w.sleep(at - w.Now)
	w.renameName(it, item{fsformat.Root, "renamed"}, 0)
}
