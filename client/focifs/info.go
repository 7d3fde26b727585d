package focifs

import (
	"io/fs"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Stat holds the attributes that [fs.FileInfo] lacks. The Sys method of every FileInfo of this
// package returns a *Stat.
type Stat struct {
	// Ino identifies the file in its file system. Inode numbers are never reused.
	Ino      uint64
	Nlink    uint32
	UID, GID uint32
	// Rdev is the device number of a device node.
	Rdev uint64
	// Used is the number of bytes that are stored. It is less than the size if the file has holes.
	Used int64
	// Atime changes only with [FS.Chtimes]. Ctime is when the file or its attributes last changed.
	Atime, Ctime time.Time
}

type fileInfo struct {
	name string
	attr mount.Attr
}

func (i *fileInfo) Name() string       { return i.name }
func (i *fileInfo) Size() int64        { return i.attr.Size }
func (i *fileInfo) Mode() fs.FileMode  { return fileMode(i.attr.Mode) }
func (i *fileInfo) ModTime() time.Time { return timeOf(i.attr.Mtime) }
func (i *fileInfo) IsDir() bool        { return i.attr.Ino.IsDir() }
func (i *fileInfo) String() string     { return fs.FormatFileInfo(i) }

func (i *fileInfo) Sys() any {
	a := &i.attr
	return &Stat{Ino: uint64(a.Ino), Nlink: a.Nlink, UID: a.UID, GID: a.GID, Rdev: a.Rdev, Used: a.Used, Atime: timeOf(a.Atime), Ctime: timeOf(a.Ctime)}
}

func timeOf(t fsformat.Timestamp) time.Time { return time.Unix(t.Sec, int64(t.Nsec)) }

// timestampOf returns nil for the zero time.
func timestampOf(t time.Time) *fsformat.Timestamp {
	if t.IsZero() {
		return nil
	}
	return &fsformat.Timestamp{Sec: t.Unix(), Nsec: uint32(t.Nanosecond())}
}

var fileTypes = map[uint32]fs.FileMode{
	fsformat.ModeDir: fs.ModeDir, fsformat.ModeSymlink: fs.ModeSymlink, fsformat.ModeFIFO: fs.ModeNamedPipe,
	fsformat.ModeSocket: fs.ModeSocket, fsformat.ModeBlockDevice: fs.ModeDevice, fsformat.ModeCharDevice: fs.ModeDevice | fs.ModeCharDevice,
}

var specialBits = [...]struct {
	unix uint32
	mode fs.FileMode
}{{0o4000, fs.ModeSetuid}, {0o2000, fs.ModeSetgid}, {0o1000, fs.ModeSticky}}

// fileMode converts st_mode.
func fileMode(unix uint32) fs.FileMode {
	mode := fileTypes[unix&fsformat.ModeType] | fs.FileMode(unix).Perm()
	for _, bit := range specialBits {
		if unix&bit.unix != 0 {
			mode |= bit.mode
		}
	}
	return mode
}

// unixPerm returns the permission bits of st_mode, with setuid, setgid and sticky.
func unixPerm(mode fs.FileMode) uint32 {
	unix := uint32(mode.Perm())
	for _, bit := range specialBits {
		if mode&bit.mode != 0 {
			unix |= bit.unix
		}
	}
	return unix
}
