package fssim

import (
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// operation makes one or a few calls with random arguments.
type operation func(*worker)

// operationGroups lists the operations. A run gives each group a random weight.
var operationGroups = []struct {
	minWeight  int
	operations []operation
}{
	{2, []operation{(*worker).lookup, (*worker).lookup}},
	{1, []operation{(*worker).createFile, (*worker).mkdir}},
	{0, []operation{(*worker).mkdir, (*worker).mkdir, (*worker).rmdir, (*worker).rmdir}},
	{0, []operation{(*worker).mknod, (*worker).link, (*worker).unlink, (*worker).unlink, (*worker).thinSmallFiles}},
	{0, []operation{(*worker).rename, (*worker).rename, (*worker).rename}},
	{0, []operation{(*worker).moveDirectory, (*worker).moveDirectory, (*worker).mkdir}},
	{0, []operation{(*worker).getAttr, (*worker).list, (*worker).readlink, (*worker).renameWatched}},
	{0, []operation{(*worker).setAttr, (*worker).changeXattr, (*worker).getXattrs}},
	{1, []operation{(*worker).write, (*worker).read}},
	{0, []operation{(*worker).write, (*worker).write, (*worker).write, (*worker).open, (*worker).close, (*worker).writeNeighbors}},
	{0, []operation{(*worker).truncate, (*worker).fallocate, (*worker).seek, (*worker).read}},
	{0, []operation{(*worker).setLock, (*worker).setLock, (*worker).getLock, (*worker).close}},
	{0, []operation{(*worker).sync, (*worker).sync}},
	{0, []operation{(*worker).transact}},
	{0, []operation{(*worker).maintain}},
}

// startWorkers runs the random workload on a host.
func (s *sim) startWorkers(h *host) {
	if !h.ReadOnly && s.snapshotsLeft > 0 {
		h.spawn((*worker).manageSnapshots)
	}
	for range s.workersPerHost {
		h.spawn(func(w *worker) {
			for s.budget > 0 {
				s.budget--
				s.stormy = s.stormy && s.budget > calmOperations
				pick(s, s.operations)(w)
				w.rest()
			}
		})
	}
}

func (h *host) spawn(body func(*worker)) *process {
	p := h.sim.spawn(func(p *process) { body(&worker{process: p, host: h}) })
	h.workers = append(h.workers, p)
	return p
}

// rest waits between two operations, sometimes for long enough that leases are released.
func (w *worker) rest() {
	switch n := w.Rand.IntN(100); {
	case n == 0:
		w.sleep(w.UpTo(w.super.TTL))
	case n < 50:
		w.sleep(w.UpTo(w.think))
	}
}

// learn records an inode that the machine has returned. As with a kernel, a host uses only such inodes.
func (h *host) learn(l link) {
	if i := slices.IndexFunc(h.known, func(k link) bool { return k.Ino == l.Ino }); i >= 0 {
		h.known[i] = l
	} else {
		h.known = append(h.known, l)
	}
}

// knownInode returns an inode that the host knows. The inode usually has a name and passes the suitable function.
func (w *worker) knownInode(suitable func(*fsmodel.Inode) bool) link {
	var good []link
	for _, l := range w.host.known {
		if n := w.history.current().Inode(fsmodel.Ino(l.Ino)); n != nil && n.Nlink > 0 && suitable(n) {
			good = append(good, l)
		}
	}
	if len(good) == 0 || w.Chance(0.08) {
		return pick(w.sim, w.host.known)
	}
	// Old inodes are known to more hosts, so preferring them makes hosts collide.
	return good[min(w.Rand.IntN(len(good)), w.Rand.IntN(len(good)))]
}

func anyInode(*fsmodel.Inode) bool { return true }

// directory returns a directory that the host knows. It may have been removed.
func (w *worker) directory() ino {
	if l := w.knownInode((*fsmodel.Inode).IsDir); l.Ino.IsDir() {
		return l.Ino
	}
	return fsformat.Root
}

// anyName returns a name in a directory, which may exist or not.
func (w *worker) anyName() item {
	if w.Chance(0.01) {
		return item{w.directory(), strings.Repeat("n", fsmodel.MaxName+w.Rand.IntN(2))}
	}
	return item{w.directory(), pick(w.sim, w.names)}
}

// freeName returns a name that usually does not exist.
func (w *worker) freeName() item {
	it := w.anyName()
	for range 3 {
		if _, err := w.history.current().Lookup(fsmodel.Ino(it.ino), it.name); err == nil {
			it = w.anyName()
		}
	}
	return it
}

// usedName returns a name that usually exists and refers to a suitable inode.
func (w *worker) usedName(suitable func(*fsmodel.Inode) bool) item {
	fs := w.history.current()
	for range 3 {
		dir := w.directory()
		d := fs.Inode(fsmodel.Ino(dir))
		if d == nil {
			continue
		}
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(d.Entries)), func(name string) bool { return !suitable(fs.Inode(d.Entries[name])) })
		if len(names) > 0 && w.Chance(0.7) {
			return item{dir, pick(w.sim, names)}
		}
	}
	return w.anyName()
}

// bytes returns random bytes that differ from those of a hole.
func (w *worker) bytes(n int64) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte('a' + w.Rand.IntN(26))
	}
	return b
}
