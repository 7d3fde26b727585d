package focifs

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"syscall"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// WriteFile replaces the content of a file, and creates the file with perm if necessary. Like [os.WriteFile], it
// is not atomic. It waits until the content is durable, as [File.Close] does.
func (f *FS) WriteFile(name string, data []byte, perm fs.FileMode) error {
	file, err := f.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return cmp.Or(err, file.Close())
}

func (f *FS) newNode(fileType uint32, perm fs.FileMode) mount.NewNode {
	return mount.NewNode{Mode: fileType | unixPerm(perm), UID: f.owner.UID, GID: f.owner.GID}
}

// create makes a directory or a symbolic link.
func (f *FS) create(name string, node mount.NewNode) error {
	w := walk{path: name, mode: parentOnly}
	create := func(c *mount.Call) error {
		if w.name == "" {
			return mount.EEXIST
		}
		_, err := c.Create(w.dir, w.name, node)
		return err
	}
	return f.commit(currentNames, create, &w)
}

// Mkdir creates a directory.
func (f *FS) Mkdir(name string, perm fs.FileMode) error {
	return pathError("mkdir", name, f.create(name, f.newNode(fsformat.ModeDir, perm)))
}

// MkdirAll creates a directory and its missing parents. It succeeds if the directory exists.
func (f *FS) MkdirAll(name string, perm fs.FileMode) error {
	w := walk{path: name}
	isDir := func(*mount.Call) error {
		if !w.attr.Ino.IsDir() {
			return mount.ENOTDIR
		}
		return nil
	}
	if err := f.resolve(fresh, isDir, &w); err != mount.ENOENT || name == "." {
		return pathError("mkdir", name, err)
	}
	if err := f.MkdirAll(path.Dir(name), perm); err != nil {
		return err
	}
	err := f.Mkdir(name, perm)
	if errors.Is(err, fs.ErrExist) && f.resolve(fresh, isDir, &w) == nil { // Another caller was faster.
		return nil
	}
	return err
}

// Symlink creates newname as a symbolic link to oldname, which need not exist.
func (f *FS) Symlink(oldname, newname string) error {
	node := f.newNode(fsformat.ModeSymlink, fs.ModePerm)
	node.Target = oldname
	return linkError("symlink", oldname, newname, f.create(newname, node))
}

// Link creates newname as a hard link to oldname. It does not follow a symbolic link in the last
// element of oldname.
func (f *FS) Link(oldname, newname string) error {
	from, to := walk{path: oldname, mode: noFollow}, walk{path: newname, mode: parentOnly}
	return linkError("link", oldname, newname, f.commit(fresh, func(c *mount.Call) error {
		if to.name == "" {
			return mount.EEXIST
		}
		_, err := c.Link(from.attr.Ino, to.dir, to.name)
		return err
	}, &from, &to))
}

// Rename atomically renames a file or directory. It replaces an existing file or empty directory.
func (f *FS) Rename(oldname, newname string) error { return f.rename(oldname, newname, 0) }

// RenameNoReplace is like [FS.Rename], but fails with EEXIST if newname exists.
func (f *FS) RenameNoReplace(oldname, newname string) error {
	return f.rename(oldname, newname, mount.NoReplace)
}

// Exchange atomically swaps two files or directories. Both must exist.
func (f *FS) Exchange(a, b string) error { return f.rename(a, b, mount.Exchange) }

func (f *FS) rename(oldname, newname string, flags mount.RenameFlags) error {
	from, to := walk{path: oldname, mode: parentOnly}, walk{path: newname, mode: parentOnly}
	return linkError("rename", oldname, newname, f.commit(fresh, func(c *mount.Call) error {
		if from.name == "" || to.name == "" {
			return syscall.EBUSY
		}
		_, _, err := c.Rename(from.dir, from.name, to.dir, to.name, flags)
		return err
	}, &from, &to))
}

// Remove removes a file, a symbolic link or an empty directory.
func (f *FS) Remove(name string) error {
	w := walk{path: name, mode: parentOnly}
	var r remover
	return pathError("remove", name, f.resolve(fresh, func(c *mount.Call) error {
		if w.name == "" {
			return mount.EINVAL
		}
		return r.remove(c, w.dir, w.name)
	}, &w))
}

// remover removes an entry of any type. It remembers the type across attempts, because a failed
// Unlink would give up the leases that Rmdir has collected.
type remover struct{ isDir bool }

func (r *remover) remove(c *mount.Call, dir mount.Ino, name string) error {
	if !r.isDir {
		if err := c.Unlink(dir, name); err != mount.EISDIR {
			return err
		}
		r.isDir = true
	}
	return c.Rmdir(dir, name)
}

// RemoveAll removes a file, or a directory with everything in it. It does not follow symbolic links,
// and succeeds if the name does not exist. It refuses the root with EINVAL.
func (f *FS) RemoveAll(name string) error {
	w := walk{path: name, mode: parentOnly}
	err := f.resolve(fresh, func(*mount.Call) error {
		if w.name == "" {
			return mount.EINVAL
		}
		return nil
	}, &w)
	if err != nil {
		return pathError("removeall", name, ignoreMissing(err))
	}
	return f.removeTree(w.dir, w.name, name)
}

// removeTree removes an entry and everything below it. The path is used only in error messages.
func (f *FS) removeTree(parent mount.Ino, name, path string) error {
	var r remover
	remove := func(c *mount.Call) error { return r.remove(c, parent, name) }
	err := f.do(remove)
	if err != mount.ENOTEMPTY {
		return pathError("removeall", path, ignoreMissing(err))
	}
	var dir mount.Attr
	err = f.do(func(c *mount.Call) (err error) {
		c.Fresh()
		dir, err = c.Lookup(parent, name)
		return err
	})
	for after := uint64(0); err == nil; {
		var entries []mount.DirEntry
		err = f.do(func(c *mount.Call) (err error) {
			c.Fresh()
			if entries, err = c.ReadDir(dir.Ino, after, dirBatch); err == nil {
				c.Prefetch(entries)
			}
			return err
		})
		if err == nil && len(entries) == 0 {
			err = f.do(remove)
			break
		}
		for _, e := range entries {
			if err := f.removeTree(dir.Ino, e.Name, path+"/"+e.Name); err != nil {
				return err
			}
			after = e.Offset
		}
	}
	return pathError("removeall", path, ignoreMissing(err))
}

func ignoreMissing(err error) error {
	if err == mount.ENOENT || err == mount.ESTALE {
		return nil
	}
	return err
}

func (f *FS) setAttr(op, name string, mode walkMode, change mount.AttrChange) error {
	w := walk{path: name, mode: mode}
	return pathError(op, name, f.commit(fresh, func(c *mount.Call) error {
		c.Unprivileged()
		_, err := c.SetAttr(w.attr.Ino, nil, change)
		return err
	}, &w))
}

// Chmod sets the permissions of a file, with its setuid, setgid and sticky bits.
func (f *FS) Chmod(name string, mode fs.FileMode) error {
	return f.setAttr("chmod", name, follow, mount.AttrChange{Mode: new(unixPerm(mode))})
}

// Chown sets the owner of a file. A uid or gid of -1 keeps that value.
func (f *FS) Chown(name string, uid, gid int) error { return f.chown("chown", name, follow, uid, gid) }

// Lchown is like [FS.Chown], but changes a symbolic link itself.
func (f *FS) Lchown(name string, uid, gid int) error {
	return f.chown("lchown", name, noFollow, uid, gid)
}

func (f *FS) chown(op, name string, mode walkMode, uid, gid int) error {
	if min(uid, gid) < -1 || int64(max(uid, gid)) >= math.MaxUint32 {
		return pathError(op, name, mount.EINVAL)
	}
	var change mount.AttrChange
	if uid >= 0 {
		change.UID = new(uint32(uid))
	}
	if gid >= 0 {
		change.GID = new(uint32(gid))
	}
	return f.setAttr(op, name, mode, change)
}

// Chtimes sets the access and modification times of a file. A zero time keeps that value.
func (f *FS) Chtimes(name string, atime, mtime time.Time) error {
	return f.setAttr("chtimes", name, follow, mount.AttrChange{Atime: timestampOf(atime), Mtime: timestampOf(mtime)})
}

// Truncate sets the size of a file. A file that grows gets a hole, which uses no space.
func (f *FS) Truncate(name string, size int64) error {
	return f.setAttr("truncate", name, follow, mount.AttrChange{Size: &size})
}

// GetXattr returns the value of an extended attribute, such as "user.origin". It fails with ENODATA
// if the file has no such attribute. Like the other xattr methods, it follows symbolic links.
func (f *FS) GetXattr(name, attr string) (value []byte, err error) {
	w := walk{path: name}
	err = f.resolve(cached, func(c *mount.Call) (err error) {
		value, err = c.GetXattr(w.attr.Ino, attr)
		return err
	}, &w)
	return value, pathError("getxattr", name, err)
}

// ListXattr returns the names of a file's extended attributes.
func (f *FS) ListXattr(name string) (attrs []string, err error) {
	w := walk{path: name}
	err = f.resolve(cached, func(c *mount.Call) (err error) {
		attrs, err = c.ListXattr(w.attr.Ino)
		return err
	}, &w)
	return attrs, pathError("listxattr", name, err)
}

// SetXattr creates or replaces an extended attribute. A file's attributes are limited to 16 KiB in total. It fails with
// EOPNOTSUPP unless attr begins with "user.", "trusted." or "security.", or names an ACL.
func (f *FS) SetXattr(name, attr string, value []byte) error {
	if err := volume.CheckXattr(attr); err != nil {
		return pathError("setxattr", name, err)
	}
	w := walk{path: name}
	return pathError("setxattr", name, f.commit(fresh, func(c *mount.Call) error { return c.SetXattr(w.attr.Ino, attr, value, 0) }, &w))
}

// RemoveXattr removes an extended attribute. It fails with ENODATA if the file has no such attribute,
// unless attr names an ACL.
func (f *FS) RemoveXattr(name, attr string) error {
	w := walk{path: name}
	return pathError("removexattr", name, f.commit(fresh, func(c *mount.Call) error { return c.RemoveXattr(w.attr.Ino, attr) }, &w))
}
