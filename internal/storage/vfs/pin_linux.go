package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/base/mounts"
)

// systemDeviceErrors holds the error with which ext4 and XFS report damaged metadata.
var systemDeviceErrors = []syscall.Errno{syscall.EUCLEAN}

// newAnchor opens the directory named dir, which it finds at path.
func newAnchor(dir, path string) (*anchor, error) {
	// O_PATH needs no permission to read the directory.
	fd, err := unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	a := &anchor{dir: dir, handle: os.NewFile(uintptr(fd), dir), alias: "/proc/self/fd/" + strconv.Itoa(fd)}
	if a.info, err = a.handle.Stat(); err != nil {
		return nil, errors.Join(err, a.handle.Close())
	}
	if info, err := os.Stat(a.alias); err != nil || !os.SameFile(info, a.info) { // The process has no /proc.
		a.close()
		a.handle = nil
	}
	return a, nil
}

// Mounts returns the process's mount table, or nil if the table is unknown. It touches no disk.
func Mounts() mounts.Table {
	text, _ := os.ReadFile(mounts.TablePath)
	return mounts.Parse(string(text))
}

// MountID returns the ID under which [Mounts] lists the mount of the bound directory, or "" if the ID is unknown. The table
// lacks the ID after a lazy unmount. MountID touches no disk.
func (p *Pin) MountID() (id string) {
	p.withHandle(func(a *anchor) {
		text, _ := os.ReadFile("/proc/self/fdinfo/" + filepath.Base(a.alias))
		for line := range strings.Lines(string(text)) {
			if value, ok := strings.CutPrefix(line, "mnt_id:"); ok {
				id = strings.TrimSpace(value)
			}
		}
	})
	return id
}

// RealDir returns the absolute path of the directory without symbolic links, or "" if that path is unknown.
func (p *Pin) RealDir() (dir string) {
	p.withHandle(func(a *anchor) {
		rest, _ := within(a.dir, p.dir)
		if bound, err := os.Readlink(a.alias); err == nil {
			dir = filepath.Join(bound, rest)
		}
	})
	return dir
}

// CheckWritable returns an error if the bound directory is known to reject new files. It writes nothing.
func (p *Pin) CheckWritable() (err error) {
	p.withHandle(func(a *anchor) {
		if denied := unix.Faccessat(unix.AT_FDCWD, a.alias+"/.", unix.W_OK|unix.X_OK, unix.AT_EACCESS); denied != nil {
			err = &os.PathError{Op: "write to", Path: a.dir, Err: denied}
		}
	})
	return err
}

// withHandle calls f if the Pin has an open directory.
func (p *Pin) withHandle(f func(*anchor)) {
	if a := p.anchor.Load(); a != nil && a.handle != nil {
		_ = a.use(func() error { // After Pin.Release, f is not called, so the caller keeps its default result.
			f(a)
			return nil
		})
	}
}

// truncate shortens an open file. It avoids the file's name, which may lead to another file system by now.
func truncate(f File, name string, n int64) error {
	if err := unix.Ftruncate(int(f.Fd()), n); err != nil {
		return noteOn(f, &os.PathError{Op: "truncate", Path: name, Err: err})
	}
	return nil
}
