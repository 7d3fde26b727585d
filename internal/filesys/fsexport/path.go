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
	// maxLinks is the number of symbolic links that one path may contain, as on Linux.
	maxLinks = 40
	// maxNames limits the names in one path, including the targets of its links.
	maxNames = 2048
	// namesPerCall is how many names one call of the machine resolves.
	namesPerCall = 4
)

// export is an export during one operation.
type export struct {
	client.Export
	fs *fileSystem
}

// path is a resolved path.
type path struct {
	// nodes starts with the export's directory. Each further node is an entry of the one before, and no node is a link.
	nodes []node
	// links and names count the steps that have led here.
	links, names int
}

func (p *path) last() *node { return &p.nodes[len(p.nodes)-1] }

// child returns the path of an entry. It leaves p unchanged.
func (p *path) child(n node) path {
	return path{append(slices.Clip(p.nodes), n), p.links, p.names + 1}
}

// splitKey returns the names of a path, and reports whether a file can have that path. Each file has only one key, so
// the names "", "." and ".." are not interpreted. They would otherwise bypass a policy for a prefix.
func splitKey(key string) (names []string, ok bool) {
	names = strings.Split(key, "/")
	return names, !slices.ContainsFunc(names, func(name string) bool { return !fsformat.ValidName(name) })
}

// root finds the export's directory. The user needs the permission to search each of its ancestors.
func (e *export) root(ctx context.Context) (path, error) {
	if id := e.fs.volume.Superblock().ID; hex.EncodeToString(id[:]) != e.FileSystemID {
		return path{}, unavailable("another file system has taken the name of the exported one", "remove the export, and add it again")
	}
	w := walk{export: e}
	ok := true
	if e.Directory != "/" {
		w.todo, ok = splitKey(strings.TrimPrefix(e.Directory, "/"))
	}
	err := errNoFile
	if ok {
		err = w.run(ctx)
	}
	switch {
	case err == errNoFile || err == nil && !w.last().isDir():
		return path{}, unavailable("the export's directory does not exist", "create the directory, or remove the export")
	case err != nil:
		return path{}, err
	}
	return path{nodes: []node{*w.last()}}, nil
}

// resolve follows names from a directory. It fails with errNoFile or errDenied if they lead nowhere.
func (e *export) resolve(ctx context.Context, from path, names ...string) (path, error) {
	from.nodes = slices.Clone(from.nodes)
	w := walk{export: e, path: from, todo: names, followsLinks: true}
	err := w.run(ctx)
	return w.path, err
}

// walk is the state of a path's resolution. It starts at the file system's root if it has no nodes.
type walk struct {
	*export
	path
	todo         []string
	followsLinks bool
}

func (w *walk) done() bool { return len(w.nodes) > 0 && len(w.todo) == 0 }

func (w *walk) run(ctx context.Context) error {
	for !w.done() {
		end := w.names + namesPerCall
		err := w.fs.do(ctx, namesPerCall, func(c *mount.Call) error {
			for !w.done() && w.names < end {
				if err := w.step(c); err != nil {
					return err
				}
			}
			return nil
		})
		if isGone(err) {
			return errNoFile
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isGone reports whether an error of the machine means that a name or an inode does not exist.
func isGone(err error) bool { return err == mount.ENOENT || err == mount.ESTALE }

// step resolves one name. If step fails, it leaves the walk unchanged, so that it can be repeated.
func (w *walk) step(c *mount.Call) error {
	if len(w.nodes) == 0 {
		a, err := c.GetAttr(fsformat.Root)
		if err == nil {
			w.nodes = append(w.nodes, w.nodeOf(&a))
		}
		return err
	}
	name, rest := w.todo[0], w.todo[1:]
	switch dir := w.last(); {
	case !dir.isDir() || w.names+len(w.todo) > maxNames:
		return errNoFile
	case name == "":
	case !dir.searchable:
		return errDenied
	case name == ".":
	case name == ".." && len(w.nodes) > 1:
		w.nodes = w.nodes[:len(w.nodes)-1]
	case name == snapshotsName || !fsformat.ValidName(name): // The name ".." would leave the export here.
		return errNoFile
	default:
		target, err := w.enter(c, name)
		if err != nil {
			return err
		}
		if target != nil {
			rest = append(target, rest...)
		}
	}
	w.todo = rest
	w.names++
	return nil
}

// enter looks up a name. It adds the node to the path, or returns the names in the target of a link.
func (w *walk) enter(c *mount.Call, name string) (target []string, err error) {
	a, err := c.Lookup(w.last().ino, name)
	if err != nil {
		return nil, err
	}
	n := w.nodeOf(&a)
	if !n.isLink() {
		w.nodes = append(w.nodes, n)
		return nil, nil
	}
	text, err := c.Readlink(n.ino)
	switch {
	case err != nil:
		return nil, err
	case !w.followsLinks || w.links == maxLinks || text == "" || len(text) > fsformat.MaxTarget:
		return nil, errNoFile
	case text[0] == '/': // An absolute path refers to the host of a mount.
		return nil, errNoFile
	}
	w.links++
	return strings.Split(strings.Clone(text), "/"), nil
}
