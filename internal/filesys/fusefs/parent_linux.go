package fusefs

import (
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// movePatience limits the wait in followMove. In rare cases the request's caller holds a directory lock that the
// mount's own lookup needs.
const movePatience = 5 * time.Second

// followMove gives a directory its new parent in the kernel, if another mount has moved the directory.
//
// The kernel resolves ".." without a lookup, but first checks the directory's permissions, which causes a GetAttr
// after the attribute timeout. Only a lookup of the new name moves the directory, so the mount makes that lookup.
func (r *request) followMove(a *mount.Attr) {
	moved := false
	r.fs.nodes.update(a.Ino, func(n *node) { moved = n.dir != a.Parent })
	if !moved || a.Ino == r.fs.volume.Root() || a.Nlink == 0 {
		return
	}
	path, err := r.pathOf(a.Ino)
	if err != nil {
		return // The next GetAttr tries again.
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		// Unlike a stat, an open uses current names.
		if fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0); err == nil {
			_ = unix.Close(fd)
		}
	}()
	select {
	case <-done:
	case <-time.After(movePatience):
	}
}

// pathOf returns the absolute path of a directory.
func (r *request) pathOf(dir mount.Ino) (string, error) {
	path := ""
	for dir != r.fs.volume.Root() {
		if dir == fsformat.Root {
			return "", mount.ENOENT // The directory has left the mounted subdirectory.
		}
		l, err := r.linkOf(dir)
		if err != nil {
			return "", err
		}
		if dir, path = l.dir, filepath.Join(l.name, path); len(path) >= unix.PathMax {
			return "", mount.ENAMETOOLONG
		}
	}
	return filepath.Join(r.fs.dir, path), nil
}

// linkOf searches a directory's parent for the directory's name.
func (r *request) linkOf(dir mount.Ino) (link, error) {
	for after := uint64(0); ; {
		var a mount.Attr
		var entries []mount.DirEntry
		err := r.do(func(c *mount.Call) (err error) {
			c.Fresh()
			if a, err = c.GetAttr(dir); err == nil {
				entries, err = c.ReadDir(a.Parent, after, prefetchEntries)
			}
			return err
		})
		if err != nil {
			return link{}, err
		}
		if len(entries) == 0 {
			return link{}, mount.ENOENT
		}
		for _, e := range entries {
			if after = e.Offset; e.Ino == dir {
				return link{a.Parent, e.Name}, nil
			}
		}
	}
}
