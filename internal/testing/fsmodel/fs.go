package fsmodel

import (
	"maps"
	"slices"
)

// Errno is the name of a POSIX error.
type Errno string

func (e Errno) Error() string { return string(e) }

// These are the errors of the model. ESTALE means that an inode number is unknown.
const (
	EAGAIN       Errno = "EAGAIN"
	EEXIST       Errno = "EEXIST"
	EINVAL       Errno = "EINVAL"
	EISDIR       Errno = "EISDIR"
	ENAMETOOLONG Errno = "ENAMETOOLONG"
	ENODATA      Errno = "ENODATA"
	ENOENT       Errno = "ENOENT"
	ENOTDIR      Errno = "ENOTDIR"
	ENOTEMPTY    Errno = "ENOTEMPTY"
	ENXIO        Errno = "ENXIO"
	EOPNOTSUPP   Errno = "EOPNOTSUPP"
	EPERM        Errno = "EPERM"
	ESTALE       Errno = "ESTALE"
)

// These are the bits of st_mode that the model interprets.
const (
	ModeType    = 0o170000
	ModeFIFO    = 0o010000
	ModeChar    = 0o020000
	ModeDir     = 0o040000
	ModeRegular = 0o100000
	ModeSymlink = 0o120000
	ModeSetgid  = 0o002000
)

// Ino is an inode number. Zero is not a valid number.
type Ino uint64

// Root is the number of the root directory.
const Root Ino = 1

// Time is in nanoseconds since 1970.
type Time int64

// Attr is the result of stat.
type Attr struct {
	Mode, Nlink, UID, GID uint32
	Rdev                  uint64
	Size                  int64 // Size is 0 for a directory.
	Atime, Mtime, Ctime   Time
	Parent                Ino // Parent is set only for a directory.
}

// IsDir reports whether the inode is a directory.
func (a Attr) IsDir() bool { return a.Mode&ModeType == ModeDir }

// IsRegular reports whether the inode is a regular file.
func (a Attr) IsRegular() bool { return a.Mode&ModeType == ModeRegular }

// Inode is a file of any type. Callers must not modify it.
type Inode struct {
	Attr
	Data    []byte // Data is the content of a regular file or the target of a symbolic link.
	Entries map[string]Ino
	Xattrs  map[string]string
	Locks   []Lock
}

// FS is one state of a file system.
type FS struct{ inodes map[Ino]*Inode }

// New returns a file system that contains only the root directory.
func New(perm, uid, gid uint32, now Time) *FS {
	root := Attr{Mode: ModeDir | perm, Nlink: 2, UID: uid, GID: gid, Atime: now, Mtime: now, Ctime: now, Parent: Root}
	return &FS{inodes: map[Ino]*Inode{Root: {Attr: root}}}
}

// Clone returns an independent copy.
func (fs *FS) Clone() *FS { return &FS{inodes: maps.Clone(fs.inodes)} }

// Inode returns an inode, or nil if the number is unknown. If two states return the same pointer, no operation changed
// the inode between those states.
func (fs *FS) Inode(ino Ino) *Inode { return fs.inodes[ino] }

// Numbers returns the numbers of all inodes in ascending order, including those without a name.
func (fs *FS) Numbers() []Ino { return slices.Sorted(maps.Keys(fs.inodes)) }

// Changed returns the numbers of the inodes that were created or changed since fs was cloned from
// old, in ascending order.
func (fs *FS) Changed(old *FS) []Ino {
	var changed []Ino
	for ino, n := range fs.inodes {
		if old.inodes[ino] != n {
			changed = append(changed, ino)
		}
	}
	slices.Sort(changed)
	return changed
}

// edit replaces an inode with a shallow copy, and returns the copy. The caller must also copy any
// map or slice that it changes.
func (fs *FS) edit(ino Ino) *Inode {
	n := *fs.inodes[ino]
	fs.inodes[ino] = &n
	return &n
}

// change is like edit, and also sets the change time.
func (fs *FS) change(ino Ino, now Time) *Inode {
	n := fs.edit(ino)
	n.Ctime = now
	return n
}

// AttrChange lists the attributes that SetAttr changes. A nil field keeps its value.
type AttrChange struct {
	Mode, UID, GID *uint32
	Size           *int64
	Atime, Mtime   *Time
}

// SetAttr performs chmod, chown, truncate and utimens in one step.
func (fs *FS) SetAttr(ino Ino, ch AttrChange, now Time) error {
	if fs.inodes[ino] == nil {
		return ESTALE
	}
	if ch.Size != nil {
		if err := fs.regular(ino); err != nil {
			return err
		}
		if *ch.Size < 0 {
			return EINVAL
		}
	}
	n := fs.change(ino, now)
	if ch.Size != nil {
		n.resize(*ch.Size)
		n.Mtime = now
	}
	if ch.Mode != nil {
		n.Mode = n.Mode&ModeType | *ch.Mode&^ModeType
	}
	assign(&n.UID, ch.UID)
	assign(&n.GID, ch.GID)
	assign(&n.Atime, ch.Atime)
	assign(&n.Mtime, ch.Mtime)
	return nil
}

func assign[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

// These are the flags of SetXattr.
const (
	XattrCreate  = 1
	XattrReplace = 2
)

// SetXattr sets an extended attribute.
func (fs *FS) SetXattr(ino Ino, name, value string, flags uint32, now Time) error {
	n := fs.inodes[ino]
	if n == nil {
		return ESTALE
	}
	switch _, exists := n.Xattrs[name]; {
	case exists && flags&XattrCreate != 0:
		return EEXIST
	case !exists && flags&XattrReplace != 0:
		return ENODATA
	}
	fs.change(ino, now).Xattrs = with(n.Xattrs, name, value)
	return nil
}

// GetXattr returns an extended attribute.
func (fs *FS) GetXattr(ino Ino, name string) (string, error) {
	n := fs.inodes[ino]
	if n == nil {
		return "", ESTALE
	}
	value, exists := n.Xattrs[name]
	if !exists {
		return "", ENODATA
	}
	return value, nil
}

// RemoveXattr removes an extended attribute.
func (fs *FS) RemoveXattr(ino Ino, name string, now Time) error {
	if _, err := fs.GetXattr(ino, name); err != nil {
		return err
	}
	n := fs.change(ino, now)
	n.Xattrs = without(n.Xattrs, name)
	return nil
}

// with returns a copy of m in which key has the value.
func with[V any](m map[string]V, key string, value V) map[string]V {
	c := make(map[string]V, len(m)+1)
	maps.Copy(c, m)
	c[key] = value
	return c
}

// without returns a copy of m that lacks the key.
func without[V any](m map[string]V, key string) map[string]V {
	c := maps.Clone(m)
	delete(c, key)
	return c
}
