package fusefs

import (
	"errors"
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
)

// The lock on a database's shared memory file also stands for the database's data files, which have no lock that passes
// from host to host; see shm.go in package mount.

// linkOf returns the name under which the kernel last found an inode.
func (t *nodeTable) linkOf(ino mount.Ino) (l link) {
	t.update(ino, func(n *node) { l = n.link })
	return l
}

// guard records that the data files belong to an open shared memory file.
func (t *nodeTable) guard(memory *openFile, data []link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dataFiles[memory] = data
}

// isGuarded reports whether an inode is a data file of an open shared memory file.
func (t *nodeTable) isGuarded(ino mount.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[ino]
	for _, data := range t.dataFiles {
		if n != nil && slices.Contains(data, n.link) {
			return true
		}
	}
	return false
}

func (t *handleTable) all() []*handle {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.open))
}

// refreshDataFiles is called after a lock on a shared memory file. SQLite opens its data files before it gets that
// lock, and must see the commits that another host has made in between.
//
// A writer deletes SQLite's log when it finds no other connection, and it cannot see the locks of a mount without a
// session. The reader would then miss all later commits, so its transactions fail with ESTALE.
func (r *request) refreshDataFiles(memory *handle, l mount.Lock) error {
	fs, dir := r.fs, r.fs.nodes.linkOf(r.ino).dir
	var data []link
	for _, name := range l.DataFiles() {
		data = append(data, link{dir, name})
	}
	fs.nodes.guard(memory.file, data)
	for _, h := range fs.handles.all() {
		file := fs.nodes.linkOf(h.Ino())
		if !slices.Contains(data, file) {
			continue
		}
		var a mount.Attr
		err := r.do(func(c *mount.Call) (err error) {
			c.Fence(h.Handle)
			c.Fresh()
			a, err = c.GetAttr(h.Ino())
			return err
		})
		if err == nil {
			r.refresh(h.Handle, &a)
		} else if !errors.Is(err, mount.ESTALE) {
			return err
		}
		if isDeleted := err != nil || a.Nlink == 0; isDeleted && l.ReadsLog(file.name) {
			return mount.ESTALE
		}
	}
	return nil
}

// fenceDataFile fences a data file that is opened after the lock on its shared memory file, as LMDB does.
func (fs *fileSystem) fenceDataFile(h *handle) {
	if fs.nodes.isGuarded(h.Ino()) {
		// The call fails only if the volume is closed, and then so do all calls on the file.
		_ = fs.volume.DoCancel(nil, func(c *mount.Call) error {
			c.Fence(h.Handle)
			return nil
		})
	}
}
