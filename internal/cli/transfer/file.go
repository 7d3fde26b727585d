package transfer

import (
	"crypto/rand"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// openRegular opens a file to be copied and refuses one that is not regular. It opens the
// file without blocking, because a named pipe may have replaced the file since the copy was planned.
func openRegular(path string) (f *os.File, info os.FileInfo, err error) {
	flags := os.O_RDONLY | syscall.O_NONBLOCK | syscall.O_NOCTTY
	f, err = os.OpenFile(path, flags, 0)
	switch {
	case errors.Is(err, syscall.ENXIO):
		return nil, nil, notRegular(path, os.ModeSocket)
	case err != nil:
		return nil, nil, err
	}
	info, err = f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = notRegular(path, info.Mode())
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// awaitNextTick waits until a write to a large file would change the file's modification time. Call it
// before reading content for which that time will be stored, because a sync trusts the time. The
// resolution of the time is two seconds on FAT, and one second or at most 10 ms on other file systems.
func awaitNextTick(file os.FileInfo) {
	tick := 20 * time.Millisecond
	if file.ModTime().Nanosecond() == 0 {
		tick = 2 * time.Second
	}
	large := isLarge(file.Size(), true) // Assume erasure coding, which the bucket may have by the next sync.
	// A file system may round the time up by one tick. A time further in the future was not set by this clock.
	if wait := time.Until(file.ModTime().Add(tick)); large && wait <= 2*tick {
		time.Sleep(wait)
	}
}

// notRegular returns the error for a source that is not a regular file.
func notRegular(path string, mode os.FileMode) error {
	what := "a device"
	switch {
	case mode.IsDir():
		what = "a folder"
	case mode&os.ModeNamedPipe != 0:
		what = "a pipe"
	case mode&os.ModeSocket != 0:
		what = "a socket"
	}
	return &foci.Error{Kind: foci.Invalid, Op: "cp", Where: path, Msg: "is " + what + ", not a regular file", Fix: "use foci put KEY FILE to upload from a pipe or device"}
}

// Create opens a temporary file that will replace path. Call commit with the result of writing:
// commit closes the file and renames it to path, or removes it after an error. An existing pipe
// or device is written in place. A new file gets the permissions that the umask allows, and a
// replaced file keeps its permissions. If path is a symbolic link, Create writes to the link's target.
func Create(path string) (f *os.File, commit func(error) error, err error) {
	if path, err = followLinks(path); err != nil {
		return nil, nil, err
	}
	old, _ := os.Lstat(path)                  // old is nil for a new file.
	a, _ := attributes{}.replacing(path, old) // The call cannot fail without a mode.
	return create(path, old, a, new(error))
}

// create is like [Create], but replaces a symbolic link instead of following it. The argument old describes the
// existing file at path, or is nil. The returned commit function sets the given attributes on a regular file. If the
// file system refuses them, commit keeps the file and stores the error in *refused.
func create(path string, old os.FileInfo, a attributes, refused *error) (f *os.File, commit func(error) error, err error) {
	switch {
	case old == nil:
	case old.IsDir():
		return nil, nil, badArgument("%s: is a folder, want a file", path)
	case descriptorOf(path) >= 0, old.Mode().Type()&^os.ModeSymlink != 0:
		return openInPlace(path)
	}
	part := sibling(path, partName())
	if f, err = os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, a.createMode()); err != nil {
		return nil, nil, foci.Errorf(foci.Invalid, "%s: cannot create a file in its folder: %w", path, vfs.Cause(err))
	}
	commit = func(err error) error {
		if err = errors.Join(err, f.Close()); err == nil {
			*refused = a.apply(workingFolder{}, f.Name())
			err = os.Rename(f.Name(), path)
		}
		if err != nil {
			_ = os.Remove(f.Name())
		}
		return err
	}
	return f, commit, nil
}

// partName returns a random name for an incomplete file.
func partName() string { return ".foci-" + rand.Text()[:12] }
