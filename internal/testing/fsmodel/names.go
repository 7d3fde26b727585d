package fsmodel

import "strings"

// MaxName is the length of the longest name, in bytes.
const MaxName = 255

// entry returns the inode that a name refers to, or 0 if the directory has no such name.
func (fs *FS) entry(dir Ino, name string) (Ino, error) {
	switch d := fs.inodes[dir]; {
	case len(name) > MaxName:
		return 0, ENAMETOOLONG
	case d == nil:
		return 0, ESTALE
	case !d.IsDir():
		return 0, ENOTDIR
	case name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00"):
		return 0, EINVAL
	case d.Nlink == 0:
		return 0, ENOENT
	default:
		return d.Entries[name], nil
	}
}

// Lookup returns the inode that a name refers to.
func (fs *FS) Lookup(dir Ino, name string) (Ino, error) {
	ino, err := fs.entry(dir, name)
	if err == nil && ino == 0 {
		return 0, ENOENT
	}
	return ino, err
}

// vacant returns an error unless the name can be added to the directory.
func (fs *FS) vacant(dir Ino, name string) error {
	ino, err := fs.entry(dir, name)
	if ino != 0 {
		return EEXIST
	}
	return err
}

// attach adds an entry. The link count of a file is left to the caller.
func (fs *FS) attach(dir Ino, name string, ino Ino, now Time) {
	d, n := fs.change(dir, now), fs.change(ino, now)
	d.Entries, d.Mtime = with(d.Entries, name, ino), now
	if n.IsDir() {
		d.Nlink++
		n.Parent = dir
	}
}

// detach removes an entry. The link count of a file is left to the caller.
func (fs *FS) detach(dir Ino, name string, now Time) {
	d := fs.change(dir, now)
	if fs.inodes[d.Entries[name]].IsDir() {
		d.Nlink--
	}
	d.Entries, d.Mtime = without(d.Entries, name), now
}

// remove removes an entry and counts the lost link.
func (fs *FS) remove(dir Ino, name string, now Time) {
	n := fs.change(fs.inodes[dir].Entries[name], now)
	n.Nlink--
	if n.IsDir() {
		n.Nlink = 0
	}
	fs.detach(dir, name, now)
}

// NewInode describes a file to create.
type NewInode struct {
	Mode, UID, GID uint32
	Rdev           uint64
	Target         string // Target is the content of a symbolic link.
}

// Create makes a file of any type with the number ino. It fails with EINVAL if the number was used
// before.
func (fs *FS) Create(dir Ino, name string, ino Ino, n NewInode, now Time) error {
	if err := fs.vacant(dir, name); err != nil {
		return err
	}
	if ino == 0 || fs.inodes[ino] != nil {
		return EINVAL
	}
	a := Attr{Mode: n.Mode, Nlink: 1, UID: n.UID, GID: n.GID, Rdev: n.Rdev, Size: int64(len(n.Target)), Atime: now, Mtime: now}
	if a.IsDir() {
		a.Nlink = 2
	}
	if d := fs.inodes[dir]; d.Mode&ModeSetgid != 0 {
		a.GID = d.GID
		if a.IsDir() {
			a.Mode |= ModeSetgid
		}
	}
	fs.inodes[ino] = &Inode{Attr: a, Data: []byte(n.Target)}
	fs.attach(dir, name, ino, now)
	return nil
}

// Link gives a file another name.
func (fs *FS) Link(ino, dir Ino, name string, now Time) error {
	n := fs.inodes[ino]
	switch err := fs.vacant(dir, name); {
	case err != nil:
		return err
	case n == nil:
		return ESTALE
	case n.IsDir():
		return EPERM
	case n.Nlink == 0:
		return ENOENT
	}
	fs.edit(ino).Nlink++
	fs.attach(dir, name, ino, now)
	return nil
}

// Unlink removes a name of a file that is not a directory.
func (fs *FS) Unlink(dir Ino, name string, now Time) error {
	return fs.removeName(dir, name, false, now)
}

// Rmdir removes an empty directory.
func (fs *FS) Rmdir(dir Ino, name string, now Time) error {
	return fs.removeName(dir, name, true, now)
}

func (fs *FS) removeName(dir Ino, name string, wantDir bool, now Time) error {
	ino, err := fs.Lookup(dir, name)
	if err == nil {
		err = fs.removable(ino, wantDir)
	}
	if err == nil {
		fs.remove(dir, name, now)
	}
	return err
}

func (fs *FS) removable(ino Ino, wantDir bool) error {
	switch n := fs.inodes[ino]; {
	case wantDir && !n.IsDir():
		return ENOTDIR
	case !wantDir && n.IsDir():
		return EISDIR
	case len(n.Entries) > 0:
		return ENOTEMPTY
	}
	return nil
}

// These are the flags of Rename.
const (
	NoReplace = 1
	Exchange  = 2
)

// Rename moves a name. It returns the inode that moved, and the inode that was replaced or
// exchanged, if any. If both names refer to the same inode, Rename changes nothing.
func (fs *FS) Rename(fromDir Ino, from string, toDir Ino, to string, flags uint32, now Time) (moved, other Ino, err error) {
	if flags > Exchange {
		return 0, 0, EINVAL
	}
	if len(to) > MaxName {
		return 0, 0, ENAMETOOLONG
	}
	if moved, err = fs.Lookup(fromDir, from); err != nil {
		return 0, 0, err
	}
	if other, err = fs.entry(toDir, to); err != nil {
		return 0, 0, err
	}
	switch {
	case flags == NoReplace && other != 0:
		err = EEXIST
	case flags == Exchange && other == 0:
		err = ENOENT
	case fs.contains(moved, toDir), flags == Exchange && fs.contains(other, fromDir):
		err = EINVAL
	case fs.contains(other, fromDir):
		err = ENOTEMPTY
	case moved == other:
		return moved, other, nil
	case flags != Exchange && other != 0:
		err = fs.removable(other, fs.inodes[moved].IsDir())
	}
	if err != nil {
		return 0, 0, err
	}
	fs.detach(fromDir, from, now)
	if flags == Exchange {
		fs.detach(toDir, to, now)
		fs.attach(fromDir, from, other, now)
	} else if other != 0 {
		fs.remove(toDir, to, now)
	}
	fs.attach(toDir, to, moved, now)
	return moved, other, nil
}

// contains reports whether ancestor is dir or a directory above dir.
func (fs *FS) contains(ancestor, dir Ino) bool {
	for dir != ancestor && dir != Root {
		dir = fs.inodes[dir].Parent
	}
	return dir == ancestor
}
