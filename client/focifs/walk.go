package focifs

import (
	"io/fs"
	"strings"
	"syscall"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// maxSymlinks is how many symbolic links one path may follow, as on Linux.
	maxSymlinks = 40
	// maxRestarts limits how many times an operation restarts because another mount has deleted a file after the path
	// was resolved.
	maxRestarts = 16
)

// walkMode says how a walk treats the last element of a path.
type walkMode uint8

const (
	follow         walkMode = iota // resolve it, and follow a symbolic link
	noFollow                       // resolve it, and stop at a symbolic link
	followOrAbsent                 // like follow, but it may be missing
	parentOnly                     // resolve only its directory
)

// walk resolves one path.
type walk struct {
	path string
	mode walkMode

	// dir and name are the last directory entry. name is empty if the path ends in "." or "..".
	dir  mount.Ino
	name string
	// attr describes the file. Its Ino is 0 if the file is missing or was not looked up.
	attr mount.Attr
	// visited lists the entries that the last run has looked up.
	visited []mount.Link
}

// validPath is [fs.ValidPath] for names that need not be UTF-8.
func validPath(name string) bool {
	return fs.ValidPath(strings.ToValidUTF8(name, "?")) && strings.IndexByte(name, 0) < 0
}

// run resolves the path from the root. It may return [mount.ErrWait].
func (w *walk) run(c *mount.Call, root mount.Ino) (err error) {
	w.visited = w.visited[:0]
	dirs := append(make([]mount.Ino, 0, 16), root)
	for rest, more, links := w.path, true, 0; more; {
		var name string
		name, rest, more = strings.Cut(rest, "/")
		if name == ".." && len(dirs) > 1 {
			dirs = dirs[:len(dirs)-1]
		}
		w.dir, w.name, w.attr = dirs[len(dirs)-1], "", mount.Attr{}
		if name == "" || name == "." || name == ".." {
			continue
		}
		if w.name = name; !more && w.mode == parentOnly {
			return nil
		}
		w.attr, err = c.Lookup(w.dir, name)
		w.visited = append(w.visited, mount.Link{Dir: w.dir, Name: name, Ino: w.attr.Ino})
		switch {
		case err == mount.ENOENT && !more && w.mode == followOrAbsent:
			w.attr = mount.Attr{}
			return nil
		case err != nil:
			return err
		case isSymlink(&w.attr) && (more || w.mode != noFollow):
			if links++; links > maxSymlinks {
				return syscall.ELOOP
			}
			target, err := c.Readlink(w.attr.Ino)
			if err != nil {
				return err
			}
			if strings.HasPrefix(target, "/") {
				dirs = dirs[:1]
			}
			if more {
				target += "/" + rest
			}
			rest, more = target, true
		case !more:
			return nil
		case !w.attr.Ino.IsDir():
			return mount.ENOTDIR
		default:
			dirs = append(dirs, w.attr.Ino)
		}
	}
	w.attr, err = c.GetAttr(w.dir)
	return err
}

func isSymlink(a *mount.Attr) bool { return a.Mode&fsformat.ModeType == fsformat.ModeSymlink }

// freshness says whether the paths of an operation may be resolved from the cache.
type freshness uint8

const (
	cached       freshness = iota // names and attributes may be as old as the attribute timeout
	currentNames                  // names are current, which costs no request if there is no other mount
	current                       // names and attributes are current, within Options.MaxStale
	fresh                         // like current, but regardless of Options.MaxStale
)

// resolve resolves paths and then runs an operation on the results.
func (f *FS) resolve(want freshness, op func(c *mount.Call) error, walks ...*walk) (err error) {
	for _, w := range walks {
		if !validPath(w.path) {
			return fs.ErrInvalid
		}
	}
	for range maxRestarts {
		r := resolution{root: f.volume.Root(), walks: walks, want: want}
		err = f.do(func(c *mount.Call) error {
			if err := r.step(c); err != nil {
				return err
			}
			return op(c)
		})
		if err != mount.ESTALE {
			break
		}
		want = fresh
	}
	return err
}

// commit is like resolve for a change that must be durable when the call returns; see [mount.Durable].
func (f *FS) commit(want freshness, change func(c *mount.Call) error, walks ...*walk) error {
	return f.resolve(want, mount.Durable(change), walks...)
}

// resolution is the progress of resolve across the attempts of one call.
//
// Revalidating a path element by element would take a round trip for each. A fresh resolution
// therefore walks the cached path first, revalidates all of its entries in parallel, and then walks
// again.
type resolution struct {
	root    mount.Ino
	walks   []*walk
	want    freshness
	guessed bool // guessed is true once the first walk, along the cached path, has ended.
	done    bool
}

func (r *resolution) step(c *mount.Call) error {
	if r.done {
		return nil
	}
	if r.want == currentNames && c.Alone() {
		c.CurrentNames()
	} else if r.want != cached && !r.guessed {
		if r.runAll(c) == mount.ErrWait {
			return mount.ErrWait
		}
		r.guessed = true
		c.CurrentNames()
		switch r.want {
		case current:
			c.Current()
		case fresh:
			c.Fresh()
		}
		for _, w := range r.walks {
			for _, link := range w.visited {
				_, _ = c.Lookup(link.Dir, link.Name) // The call only starts the requests; its result is not needed.
				if link.Ino != 0 {
					_, _ = c.GetAttr(link.Ino)
				}
			}
		}
	}
	err := r.runAll(c)
	r.done = err == nil
	return err
}

func (r *resolution) runAll(c *mount.Call) error {
	for _, w := range r.walks {
		if err := w.run(c, r.root); err != nil {
			return err
		}
	}
	return nil
}
