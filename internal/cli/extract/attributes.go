package extract

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/backup"
)

// This file restores and compares the attributes of the files of a file system.

// accessACL is the extended attribute that holds the POSIX ACL of a file.
const accessACL = "system.posix_acl_access"

// coarsestTime is the precision of modification times on FAT.
const coarsestTime = 2 * time.Second

// errIgnored stands for a call that has succeeded without an effect, as it does on some network shares.
var errIgnored = errors.New("the target ignores the change")

// inode holds the attributes that [fs.FileInfo] does not show.
type inode struct {
	uid, gid      uint32
	links, device uint64
}

// attributes describes a file of a file system in the backup.
type attributes struct {
	inode
	key      string // key is the file's path in the backup.
	mode     fs.FileMode
	modified time.Time
	xattrs   map[string]string // xattrs holds the extended attributes that this user may set.
}

func isRoot() bool { return os.Geteuid() == 0 }

// isOwnXattr reports whether the owner of a file may set an extended attribute.
func isOwnXattr(name string) bool {
	return strings.HasPrefix(name, "user.") || strings.HasPrefix(name, "system.posix_acl_")
}

func (x *extraction) attributesOf(f *backup.File) (*attributes, error) {
	stat, _ := f.Info.Sys().(*focifs.Stat)
	a := &attributes{
		inode: inode{stat.UID, stat.GID, uint64(stat.Nlink), stat.Rdev},
		key:   f.Path, mode: f.Info.Mode(), modified: f.Info.ModTime(), xattrs: map[string]string{},
	}
	if a.mode.Type() == fs.ModeSymlink { // ListXattr would follow the link.
		return a, nil
	}
	names, err := f.FS.ListXattr(f.Path)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !isRoot() && !isOwnXattr(name) {
			x.from.Warn("only root can restore the extended attribute " + name)
			continue
		}
		value, err := f.FS.GetXattr(f.Path, name)
		if err != nil {
			return nil, err
		}
		a.xattrs[name] = string(value)
	}
	return a, nil
}

// modeFor returns the mode for a local file. The set-ID bits must not grant the rights of the wrong user or group.
func (a *attributes) modeFor(local fs.FileInfo) fs.FileMode {
	mode, has := a.mode, inodeOf(local)
	if has.uid != a.uid {
		mode &^= fs.ModeSetuid
	}
	if has.gid != a.gid {
		mode &^= fs.ModeSetgid
	}
	return mode
}

func (a *attributes) isOwnerOf(local fs.FileInfo) bool {
	has := inodeOf(local)
	return has.uid == a.uid && has.gid == a.gid
}

// surplusXattrs lists the extended attributes of a local file that the backup lacks, such as an ACL that the file has
// inherited from its folder. The labels of a security module belong to the local machine, and do not count.
func (a *attributes) surplusXattrs(local map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(local)), func(name string) bool {
		_, isSaved := a.xattrs[name]
		return isSaved || !isOwnXattr(name) && name != "security.capability"
	})
}

// difference describes an attribute in which a local file differs from the backup. It returns "" if there is none.
func (x *extraction) difference(root *os.Root, name string, old fs.FileInfo, a *attributes) string {
	timeOff := old.ModTime().Sub(a.modified).Abs()
	switch {
	case isRoot() && !a.isOwnerOf(old):
		return "another owner"
	case hasPermissions && a.mode.Type() != fs.ModeSymlink && old.Mode() != a.modeFor(old):
		return "other permissions"
	case !old.IsDir() && (timeOff >= coarsestTime || x.Overwrite && timeOff > 0): // Any new entry changes a directory's time.
		return "another modification time"
	case !old.IsDir() && x.Overwrite && inodeOf(old).links > a.links:
		return "further hard links"
	case !old.IsDir() && !old.Mode().IsRegular(): // Opening a FIFO or a device has side effects.
		return ""
	}
	in, err := root.Open(name)
	if err != nil {
		return ""
	}
	defer func() { _ = in.Close() }() // The file was only read.
	local := xattrsOf(in)
	isSame := len(a.surplusXattrs(local)) == 0
	for name, value := range a.xattrs {
		has, ok := local[name]
		isSame = isSame && ok && has == value
	}
	if !isSame {
		return "other ACLs or extended attributes"
	}
	return ""
}

// changeable is an open file, or an [unopened] one.
type changeable interface {
	Chown(uid, gid int) error
	Chmod(fs.FileMode) error
	Stat() (fs.FileInfo, error)
}

// unopened is a symbolic link or a device, which cannot be opened safely.
type unopened struct {
	root *os.Root
	name string
}

func (u unopened) Chown(uid, gid int) error     { return u.root.Lchown(u.name, uid, gid) }
func (u unopened) Chmod(mode fs.FileMode) error { return u.root.Chmod(u.name, mode) }
func (u unopened) Stat() (fs.FileInfo, error)   { return u.root.Lstat(u.name) }

// restore gives a local file its owner, its extended attributes and its mode, and notes what the target refuses. The
// owner comes first, because a change of the owner clears capabilities and set-ID bits.
func (x *extraction) restore(out changeable, a *attributes) error {
	uid := int(a.uid)
	if !isRoot() { // An ordinary user can still restore a group to which the user belongs.
		uid = -1
	}
	ownerErr := out.Chown(uid, int(a.gid))
	info, err := out.Stat()
	switch {
	case err != nil:
		return local(err)
	case a.isOwnerOf(info):
	case isRoot():
		x.lose("their owners", a.key, cmp.Or(ownerErr, errIgnored))
	default:
		x.from.Warn("the files belong to you; to restore their owners and groups, run the command as root")
	}
	if a.mode.Type() == fs.ModeSymlink {
		return nil
	}
	mode := a.modeFor(info)
	if !x.restoreXattrs(out, a) { // The group's bits hold the ACL's mask, and the ACL may deny access to others.
		mode &^= 0o077
	}
	modeErr := out.Chmod(mode)
	if info, err = out.Stat(); err == nil && hasPermissions && info.Mode() != mode {
		x.lose("their permissions", a.key, cmp.Or(modeErr, errIgnored))
	}
	return local(err)
}

// restoreXattrs reports false if the file does not end up with the ACL of the backup.
func (x *extraction) restoreXattrs(to changeable, a *attributes) (hasACL bool) {
	hasACL = true
	note := func(name string, err error) {
		switch {
		case err == nil:
		case name == accessACL:
			hasACL = false
			x.lose("their ACLs, and are private instead", a.key, err)
		default:
			x.lose("their value of the extended attribute "+name, a.key, err)
		}
	}
	out, isOpen := to.(*os.File)
	if !isOpen {
		for name := range a.xattrs {
			note(name, errors.ErrUnsupported)
		}
		return hasACL
	}
	for _, name := range a.surplusXattrs(xattrsOf(out)) {
		note(name, removeXattr(out, name))
	}
	for name, value := range a.xattrs {
		if name != accessACL {
			note(name, setXattr(out, name, value))
		}
	}
	if value, ok := a.xattrs[accessACL]; ok { // The ACL comes last, because it can take away the owner's right to write.
		note(accessACL, setXattr(out, accessACL, value))
	}
	return hasACL
}

func (x *extraction) restoreTime(root *os.Root, name, key string, modified time.Time) {
	if err := setTime(root, name, modified); err != nil {
		x.lose("their modification times", key, err)
	}
}
