package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/core/mount"
)

// Mounted is a mounted file system. The caller unmounts it through the embedded server.
type Mounted struct {
	*fuse.Server
	fs *fileSystem
}

// WriteBack makes the kernel write the pages that programs have changed through mmap, and reports whether any
// file could have such pages. The kernel writes a dirty page before it drops the page, so WriteBack needs no
// mount point, unlike syncfs.
func (m *Mounted) WriteBack() bool {
	files := m.fs.nodes.mappable()
	var dropping errgroup.Group // A file that waits for the cluster must not hold up all others.
	dropping.SetLimit(maxBackground)
	for _, ino := range files {
		dropping.Go(func() error {
			m.fs.dropPages(ino, 0, 0)
			return nil
		})
	}
	_ = dropping.Wait() // No task fails.
	return len(files) > 0
}

// mappable returns the files that can have a writable shared mapping. A mapping keeps its handle open.
func (t *nodeTable) mappable() (files []mount.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ino, f := range t.files {
		if f.mappers > 0 {
			files = append(files, ino)
		}
	}
	return files
}
