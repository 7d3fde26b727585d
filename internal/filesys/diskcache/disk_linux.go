package diskcache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
)

const (
	usageName = "usage"
	// touchInterval is the precision of an entry's modification time, which records the entry's last use.
	touchInterval = time.Minute
	// openFlags keep an open from following a symbolic link and from waiting for a FIFO.
	openFlags = unix.O_CLOEXEC | unix.O_NOFOLLOW | unix.O_NONBLOCK
)

// directory is the disk of a cache.
type directory struct {
	path  string // path is the private directory of the process's user.
	owner uint32
	room  int64 // room limits the space of the entries.
}

func newDisk(dir string, room int64) (disk, error) {
	if dir == "" {
		return nil, foci.Errorf(foci.Invalid, "the disk cache has no directory")
	}
	path, err := filepath.Abs(filepath.Join(dir, "foci-"+strconv.Itoa(os.Geteuid())))
	return &directory{path: path, owner: uint32(os.Geteuid()), room: room}, err
}

func (d *directory) prepare() (string, error) {
	root, err := d.create()
	switch {
	case err == nil:
		_ = unix.Close(root)
		return filepath.EvalSymlinks(d.path)
	case errors.Is(err, os.ErrPermission), errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ELOOP), errors.Is(err, unix.EEXIST), errors.Is(err, unix.ENAMETOOLONG):
		return "", &foci.Error{
			Kind: foci.Invalid, Where: "disk cache " + d.path, Msg: "the path is not a directory that belongs to this user, and cannot be created", Err: err,
			Fix: "remove the path, or choose a directory to which this user may write",
		}
	}
	return "", err
}

// open opens the private directory. Another user may control the parent, so open validates the descriptor.
func (d *directory) open() (root int, err error) {
	if root, err = unix.Open(d.path, unix.O_RDONLY|unix.O_DIRECTORY|openFlags, 0); err != nil {
		return -1, err
	}
	var st unix.Stat_t
	switch err = unix.Fstat(root, &st); {
	case err != nil:
	case st.Uid != d.owner:
		err = fmt.Errorf("the directory belongs to user %d: %w", st.Uid, os.ErrPermission)
	case st.Mode&0o077 != 0:
		err = unix.Fchmod(root, 0o700)
	}
	if err != nil {
		_ = unix.Close(root)
		return -1, err
	}
	return root, nil
}

// create is like open, but creates a missing directory.
func (d *directory) create() (root int, err error) {
	if root, err = d.open(); err != unix.ENOENT {
		return root, err
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return -1, err
	}
	return d.open()
}

// openFile opens a file of the cache. It fails with errDamaged if another user may have written the file.
func (d *directory) openFile(root int, path string, flags int) (fd int, st unix.Stat_t, err error) {
	if fd, err = unix.Openat(root, path, flags|openFlags, 0o600); err != nil {
		return -1, st, err
	}
	if err = unix.Fstat(fd, &st); err == nil && (st.Mode&unix.S_IFMT != unix.S_IFREG || st.Uid != d.owner || st.Mode&0o077 != 0) {
		err = errDamaged
	}
	if err != nil {
		_ = unix.Close(fd)
		return -1, st, err
	}
	return fd, st, nil
}

// createFile opens a file for writing. It creates the file and its shard, and replaces anything that is in their way.
func (d *directory) createFile(root int, path string) (fd int, st unix.Stat_t, err error) {
	const flags = unix.O_RDWR | unix.O_CREAT
	fd, st, err = d.openFile(root, path, flags)
	switch shard := filepath.Dir(path); err {
	case unix.ENOTDIR, unix.ENOENT:
		_ = unix.Unlinkat(root, shard, 0) // This removes no directory.
		if err := unix.Mkdirat(root, shard, 0o700); err != nil && err != unix.EEXIST {
			return -1, st, err
		}
	case unix.EISDIR:
		_ = unix.Unlinkat(root, path, unix.AT_REMOVEDIR) // The second open reports any failure.
	case errDamaged, unix.ELOOP, unix.EACCES, unix.ENXIO, unix.EIO:
		_ = unix.Unlinkat(root, path, 0)
	default:
		return fd, st, err
	}
	return d.openFile(root, path, flags)
}

func (d *directory) read(key *Key, start, end int) (*buffer.Buffer, error) {
	root, err := d.open()
	if err != nil {
		return nil, unlessMissing(err)
	}
	defer unix.Close(root)
	fd, st, err := d.openFile(root, key.path(), unix.O_RDONLY)
	if err != nil {
		return nil, unlessMissing(err)
	}
	defer unix.Close(fd)
	_, slotsEnd := Align(start, end)
	size := int(min(int64(slotsEnd-start), contentIn(st.Size-fileOffset(start))))
	if size == 0 {
		return nil, nil
	}
	data := buffer.Tight(size)
	s := newSlots(start, data.B)
	got, err := unix.Preadv(fd, s.vectors(), fileOffset(start))
	s.data = s.data[:contentIn(int64(max(got, 0)))]
	n, damaged := s.verify(key)
	if damaged && !isDeleted(fd) { // An eviction may truncate the entry during the read.
		err = errDamaged
	}
	if n == 0 {
		data.Free()
		return nil, err
	}
	if time.Since(time.Unix(st.Mtim.Unix())).Abs() > touchInterval {
		_ = unix.UtimesNanoAt(root, key.path(), nil, unix.AT_SYMLINK_NOFOLLOW) // A read-only disk still serves hits.
	}
	data.B = data.B[:min(n, end-start)]
	return data, err
}

func unlessMissing(err error) error {
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}

func (d *directory) write(ctx context.Context, key *Key, start int, data []byte) (occupancy, error) {
	s := newSlots(start, data)
	s.seal(key)
	root, err := d.create()
	if err != nil {
		return occupancy{}, err
	}
	defer unix.Close(root)
	lock, _, err := d.createFile(root, usageName)
	if err != nil {
		return occupancy{}, err
	}
	defer unix.Close(lock)
	l := ledger{root: root}
	if err := l.load(ctx, lock); err != nil {
		return occupancy{}, err
	}
	if err = l.makeRoom(ctx, spaceFor(len(data)), d.room); err == nil && len(data) > 0 {
		err = d.writeSlots(&l, key, &s)
	}
	if err == unix.ENOSPC || err == unix.EDQUOT { // The disk has no inodes left, or the user has a quota.
		err = errors.Join(err, l.evict(ctx, l.total()-spaceFor(len(data))))
	}
	_, saveErr := unix.Pwrite(lock, l.encode(), 0)
	o := occupancy{known: true, used: l.total(), room: min(d.room, l.diskRoom()), evicted: l.evicted}
	return o, errors.Join(err, saveErr)
}

// writeSlots writes to an entry, and adds the entry's growth to the ledger.
func (d *directory) writeSlots(l *ledger, key *Key, s *slots) error {
	fd, before, err := d.createFile(l.root, key.path())
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	n, err := unix.Pwritev(fd, s.vectors(), fileOffset(s.start))
	if err == nil && contentIn(int64(n)) < int64(len(s.data)) {
		err = io.ErrShortWrite
	}
	var after unix.Stat_t
	if statErr := unix.Fstat(fd, &after); statErr != nil {
		return statErr
	}
	// Some file systems, such as ZFS, report new blocks late.
	l.bytes[key[0]] += max((after.Blocks-before.Blocks)*512, min(after.Size-before.Size, int64(n)), 0)
	return err
}
