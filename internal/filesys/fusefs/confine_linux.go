package fusefs

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Another mount can move a file or a directory out of a mounted subdirectory. No path leads to that inode afterwards,
// but a handle does, and the kernel opens the handle of a cached inode without a lookup. A mount of a subdirectory
// therefore checks the inodes of every request:
//
//  1. An inode must be in the subtree. Like a permission check, this check may use cached pages.
//  2. As an exception, programs keep access to their open files and directories, their working directory, and
//     everything below those directories.
//  3. open_by_handle_at gets no such exception. Its check uses current pages instead of cached pages, unless the call
//     only fetches the attributes of an entry in a directory listing.

const (
	// foundGrace is how long a file counts as part of the subtree after a lookup has found it there. A system call
	// must not fail because another mount has replaced the name since that lookup.
	foundGrace = instant(time.Second / tick)
	// sleepPatience limits the wait for a calling thread to sleep. Only a sleeping thread shows its system call.
	sleepPatience = 5 * time.Second
)

// confines reports whether inodes can leave the part of the file system that the mount shows.
func (fs *fileSystem) confines() bool {
	return fs.volume.Root() != fsformat.Root && !fs.volume.IsSnapshot()
}

// admit fails with ESTALE if the request is not allowed to use an inode.
func (r *request) admit(ino mount.Ino) error {
	fs := r.fs
	if !fs.confines() || ino == fs.volume.Root() || inSnapshots(uint64(ino)) {
		return nil
	}
	t, opening := subtree{r: r}, r.op == opOpen || r.op == opOpenDir
	if opening && !r.describes && r.syscall(sleepPatience).OpensHandle() {
		_, err := t.resolve(ino, ".")
		return err
	}
	if fs.nodes.isOpen(ino) || !ino.IsDir() && fs.nodes.justFound(ino) {
		return nil
	}
	t.kept = fs.nodes.isOpen
	if inside, err := t.contains(ino); inside || err != nil {
		return err
	}
	cwd := r.caller.workingDir()
	t.fresh, t.kept = true, func(dir mount.Ino) bool { return dir == cwd || fs.nodes.isOpen(dir) }
	a, err := t.getAttr(ino)
	switch {
	case err != nil:
		return err
	case a.Nlink > 0:
		return t.require(&a)
	case opening && !ino.IsDir():
		return mount.ESTALE
	}
	return nil // A removed inode is in no directory. It may be a FIFO or a device, which the kernel opens without a request.
}

// workingDir returns the inode number of the caller's working directory, or 0 if that number is unknown.
func (c caller) workingDir() mount.Ino {
	var st unix.Statx_t // With AT_STATX_DONT_SYNC, the kernel sends no request to the mount.
	if unix.Statx(unix.AT_FDCWD, fmt.Sprintf("/proc/%d/cwd", c.Pid), unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &st) != nil {
		return 0
	}
	return mount.Ino(st.Ino)
}

func (t *nodeTable) isOpen(ino mount.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.files[ino] != nil
}

// justFound reports whether a name of the inode might have been in the kernel's cache at some time during the last
// foundGrace. The result holds even if the name from the last lookup has been removed, because the kernel may have
// cached other hard links.
func (t *nodeTable) justFound(ino mount.Ino) (found bool) {
	t.update(ino, func(n *node) {
		longest := instant(max(t.cachedUntil-time.Since(t.start), 0)/tick) + 2*foundGrace
		// The difference is unsigned, so an expiry in the distant past never looks recent.
		found = n.expires != 0 && n.expires+foundGrace-t.now() <= longest
	})
	return found
}

// nameOf returns the name under which the kernel last found an inode. If that name was removed, nameOf returns an
// earlier name, if it knows one.
func (t *nodeTable) nameOf(ino mount.Ino) (l link) {
	t.update(ino, func(n *node) {
		l = n.link
		if earlier := t.aliases[ino]; l.dir == 0 && len(earlier) > 0 {
			l = earlier[len(earlier)-1].link
		}
	})
	return l
}

// maxDepth ends the search for an ancestor if outdated or damaged parents form a cycle.
const maxDepth = 1 << 14

// subtree determines, during one request, whether inodes are below the mount's root.
type subtree struct {
	r        *request
	snapshot fsformat.Generation // snapshot is 0 unless the inodes are below .snapshots.
	fresh    bool                // fresh is true if cached pages must not be used.
	// kept reports whether a directory counts as part of the subtree regardless of its location. It may be nil.
	kept func(dir mount.Ino) bool
}

func (t subtree) do(f func(c *mount.Call) error) error {
	if t.snapshot != 0 {
		return t.r.doIn(t.snapshot, f)
	}
	return t.r.do(func(c *mount.Call) error {
		if t.fresh && !t.r.fs.volume.IsSnapshot() {
			c.Fresh()
		}
		return f(c)
	})
}

func (t subtree) getAttr(ino mount.Ino) (a mount.Attr, err error) {
	err = t.do(func(c *mount.Call) (err error) {
		a, err = c.GetAttr(ino)
		return err
	})
	return a, err
}

// require fails with ESTALE unless an inode is in the subtree. It may have to search the whole subtree.
func (t subtree) require(a *mount.Attr) error {
	inside, err := t.contains(a.Ino)
	if err == nil && !inside && !a.Ino.IsDir() {
		inside, err = t.search(a)
	}
	if err == nil && !inside {
		return mount.ESTALE
	}
	return err
}

// contains reports whether an inode is known to be in the subtree. A file does not record its directories, so the
// result is also false if the mount knows no current name of the file.
func (t subtree) contains(ino mount.Ino) (bool, error) {
	if ino.IsDir() {
		return t.containsLink(link{dir: ino}, ino)
	}
	if inside, err := t.containsLink(t.r.fs.nodes.nameOf(ino), ino); inside || err != nil {
		return inside, err
	}
	return t.containsLink(t.r.fs.hints.get(ino), ino)
}

// containsLink reports whether a directory is in the subtree, and whether its name refers to a file. It ignores the
// name if the inode is a directory.
func (t subtree) containsLink(l link, ino mount.Ino) (inside bool, err error) {
	if l.dir == 0 {
		return false, nil
	}
	err = t.do(func(c *mount.Call) (err error) {
		if !ino.IsDir() {
			if a, err := c.Lookup(l.dir, l.name); err != nil || a.Ino != ino {
				return err
			}
		}
		inside, err = t.containsDir(c, l.dir)
		return err
	})
	if errors.Is(err, mount.ENOENT) || errors.Is(err, mount.ESTALE) {
		return false, nil
	}
	return inside, err
}

func (t subtree) containsDir(c *mount.Call, dir mount.Ino) (bool, error) {
	for depth := 0; dir != fsformat.Root && depth < maxDepth; depth++ {
		if dir == t.r.fs.volume.Root() || t.kept != nil && t.kept(dir) {
			return true, nil
		}
		a, err := c.GetAttr(dir)
		if err != nil {
			return false, err
		}
		dir = a.Parent
	}
	return false, nil
}
