package fusefs

import (
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// movePatience limits the wait for the mount's own lookup of a path. In rare cases the request's caller holds a
// directory lock that this lookup needs.
const movePatience = 5 * time.Second

// followMove gives a directory its new parent in the kernel, if another mount has moved the directory.
//
// The kernel resolves ".." without a lookup, but first checks the directory's permissions, which causes a GetAttr
// after the attribute timeout. Only a lookup of the new name moves the directory, so the mount makes that lookup.
func (r *request) followMove(a *mount.Attr) {
	moved := false
	r.fs.nodes.update(a.Ino, func(n *node) { moved = n.dir != a.Parent })
	if moved && a.Ino != r.fs.volume.Root() && a.Nlink > 0 {
		_ = r.visit(a.Ino, "", a.Ino) // After a failure, the next GetAttr tries again.
	}
}

// connect gives the kernel a path to a directory, and reports whether that succeeded.
//
// Another mount can change the real path faster than this mount can look it up, so retries might never end. The mount
// then gives the kernel a temporary secret name for the directory, in its last known parent or else in the root. That
// name is used until followMove finds the real name.
func (r *request) connect(dir mount.Ino) bool {
	if err := r.visit(dir, "", dir); !pathChanged(err) {
		return err == nil
	}
	name := r.fs.probes.add(dir)
	defer r.fs.probes.remove(dir)
	a, err := subtree{r: r}.getAttr(dir)
	if err == nil {
		err = r.visit(a.Parent, name, dir)
	}
	if pathChanged(err) {
		err = r.visit(r.fs.volume.Root(), name, dir)
	}
	return err == nil
}

// pathChanged reports whether a rename or a removal can explain an error of visit.
func pathChanged(err error) bool {
	errno := volume.Errno(err)
	return errno == unix.ENOENT || errno == unix.ESTALE || errno == unix.ENOTDIR
}

// visit makes the kernel look up the current path of a directory, followed by a name that may be empty. It fails with
// ESTALE unless that path leads to the wanted inode.
func (r *request) visit(dir mount.Ino, name string, want mount.Ino) error {
	path, err := r.pathOf(dir)
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- lookUpPath(filepath.Join(path, name), want) }()
	select {
	case err := <-done:
		return err
	case <-time.After(movePatience):
		return unix.ETIMEDOUT
	}
}

func lookUpPath(path string, want mount.Ino) error {
	// Use open instead of stat, because only an open sees all earlier renames.
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var st unix.Statx_t // With AT_STATX_DONT_SYNC, the kernel sends no request to the mount.
	err = unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &st)
	if err == nil && mount.Ino(st.Ino) != want {
		return unix.ESTALE
	}
	return err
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

// refersTo reports whether a name currently refers to an inode.
func (r *request) refersTo(l link, ino mount.Ino) bool {
	var a mount.Attr
	err := r.do(func(c *mount.Call) (err error) {
		c.CurrentNames()
		a, err = c.Lookup(l.dir, l.name)
		return err
	})
	return err == nil && a.Ino == ino
}

// linkOf returns a directory's name. It searches the parent unless the name that the kernel knows is current.
func (r *request) linkOf(dir mount.Ino) (link, error) {
	if l := r.fs.nodes.nameOf(dir); l.dir != 0 && r.refersTo(l, dir) {
		return l, nil
	}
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
