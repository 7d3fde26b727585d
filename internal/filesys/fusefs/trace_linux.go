package fusefs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/calltrace"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// PathOf returns the path under which the kernel last found an inode. If an inode on the way has no name, the path
// starts with that inode's number.
func (fs *fileSystem) PathOf(id uint64) string {
	if id == snapshotsDirID {
		return "/" + snapshotsName
	} else if inSnapshots(id) {
		return fmt.Sprintf("/%s/inode %d/", snapshotsName, id) // The mount keeps no names for snapshots.
	}
	t := fs.nodes
	t.mu.Lock()
	defer t.mu.Unlock()
	var names []string
	top := "/"
	for ino := mount.Ino(id); ino != fs.volume.Root(); {
		n := t.nodes[ino]
		if n == nil || n.dir == 0 || len(names) == maxPath {
			top = fmt.Sprintf("inode %d/", ino)
			break
		}
		names, ino = append(names, n.name), n.dir
	}
	slices.Reverse(names)
	return top + strings.Join(names, "/")
}

// attempt runs an operation of the volume, and records what the operation waits for.
func (r *request) attempt(cancel <-chan struct{}, f func(c *mount.Call) error) error {
	return r.attemptIn(r.fs.volume, cancel, f)
}

// attemptIn is like attempt for any volume, such as a view of a snapshot.
func (r *request) attemptIn(v *volume.Volume, cancel <-chan struct{}, f func(c *mount.Call) error) error {
	return v.DoCancel(cancel, func(c *mount.Call) error {
		err := f(c)
		if mustWait(err) {
			r.trace.WaitsFor(c.Waiting())
		}
		return err
	})
}

// readContext is a context that implements [volume.WaitObserver].
type readContext struct {
	fuse.Context
	*calltrace.Call
}
