package fssim

import (
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// renameWatched renames a directory while another host keeps looking it up. That host trusts the name only after a
// period without directory changes, and such periods are rare in the random workload.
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
	// The long pause lets the renaming session enter and leave the tree object unnoticed.
	at, pause := w.Now+w.super.TTL, oneOf(w.sim, 0, w.super.TTL*3/4)
	other.spawn(func(w *worker) {
		for _, start := range []time.Duration{at - 30*maxLatency, at + pause} {
			w.sleep(max(start-w.Now, 0))
			for range 8 {
				w.resolveName(it)
				w.sleep(w.UpTo(5 * maxLatency))
			}
		}
	})
	w.sleep(at - w.Now)
	w.renameName(it, item{fsformat.Root, "renamed"}, 0)
	if pause == 0 && !other.stopped {
		other.spawn(func(w *worker) { w.resolveName(it) })
	}
}

// writeNeighbors creates two files together, and lets two hosts write one each until the files move to separate pages.
// A fault may follow while that move is recorded only in the journal.
func (w *worker) writeNeighbors() {
	other := pick(w.sim, w.hosts)
	if w.neighbors || w.host.ReadOnly || other == w.host || other.ReadOnly || other.Snapshot != 0 {
		return
	}
	w.neighbors = true
	files := []item{{fsformat.Root, "mine"}, {fsformat.Root, "yours"}}
	for _, it := range files {
		w.create(it, mount.NewNode{Mode: fsmodel.ModeRegular})
	}
	for i, h := range []*host{w.host, other} {
		if !h.stopped {
			h.spawn(func(w *worker) { w.writeRepeatedly(files[i]) })
		}
	}
}

func (w *worker) writeRepeatedly(it item) {
	attr := w.lookupName(it)
	if attr.Mode&fsmodel.ModeType != fsmodel.ModeRegular {
		return
	}
	h := w.openLink(link{Dir: it.ino, Name: it.name, Ino: attr.Ino}, false)
	if h == nil {
		return
	}
	for range 1 + w.Rand.IntN(4) {
		w.sleep(w.UpTo(20 * maxLatency))
		w.writeAt(h, w.Rand.Int64N(w.maxFileSize), w.bytes(3))
		w.sync()
	}
	w.After(0, func() {
		if w.stormy && w.faultsLeft > 0 && !w.host.stopped && w.Chance(0.5) {
			w.faultsLeft--
			pick(w.sim, w.faults)(w.sim, w.host)
		}
	})
	w.release(h)
}
