package fsexport

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// snapshotsName is hidden at every depth. Mounts of subdirectories also show snapshots under this name, and a copy of
	// a mount can contain them as stored files.
	snapshotsName = ".snapshots"
	// namesPerCall is how many names one call of the machine resolves.
	namesPerCall = 4
)

// export is an export during one operation.
type export struct {
	client.Export
	fs *fileSystem
}

// splitKey returns the elements of a path, and reports whether a file can have that path. The names "", "." and ".."
// are not interpreted, because they would bypass a policy for a prefix.
func splitKey(key string) (names []string, ok bool) {
	names = strings.Split(key, "/")
	return names, !slices.ContainsFunc(names, func(name string) bool { return name == snapshotsName || !fsformat.ValidName(name) })
}

// root finds the export's directory. The user needs the permission to search each of its ancestors.
func (e *export) root(ctx context.Context) (node, error) {
	if id := e.fs.volume.Superblock().ID; hex.EncodeToString(id[:]) != e.FileSystemID {
		return node{}, unavailable("another file system has taken the name of the exported one", "remove the export, and add it again")
	}
	var names []string
	ok := true
	if e.Directory != "/" {
		names, ok = splitKey(strings.TrimPrefix(e.Directory, "/"))
	}
	dir, err := node{}, errNoFile
	if ok {
		dir, err = e.resolve(ctx, node{}, names...)
	}
	if err == errNoFile || err == nil && !dir.isDir() {
		return node{}, unavailable("the export's directory does not exist", "create the directory, or remove the export")
	}
	return dir, err
}

// resolve follows names from a directory, or from the file system's root if the node is zero. It fails with errNoFile or
// errDenied if the names lead nowhere. It follows no symbolic link.
func (e *export) resolve(ctx context.Context, at node, names ...string) (node, error) {
	for at.ino == 0 || len(names) > 0 {
		left := max(len(names)-namesPerCall, 0)
		err := e.fs.do(ctx, namesPerCall, func(c *mount.Call) error { // If the call has to wait, its next attempt resumes at the same name.
			if at.ino == 0 {
				a, err := c.GetAttr(fsformat.Root)
				if err != nil {
					return err
				}
				at = e.nodeOf(&a)
			}
			for ; len(names) > left; names = names[1:] {
				next, err := e.lookUp(c, &at, names[0])
				if err != nil {
					return err
				}
				at = next
			}
			return nil
		})
		if isGone(err) {
			return node{}, errNoFile
		}
		if err != nil {
			return node{}, err
		}
	}
	return at, nil
}

func (e *export) lookUp(c *mount.Call, dir *node, name string) (node, error) {
	switch {
	case !dir.isDir():
		return node{}, errNoFile
	case !dir.searchable:
		return node{}, errDenied
	}
	a, err := c.Lookup(dir.ino, name)
	return e.nodeOf(&a), err
}

// isGone reports whether an error of the machine means that a name or an inode does not exist.
func isGone(err error) bool { return err == mount.ENOENT || err == mount.ESTALE }
