package transfer

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/foci-store/foci"
)

// A download follows a symbolic link only if the user named the link. Paths inside a target folder come
// from keys, and any writer of the bucket can choose a key.

// maxLinks is the longest chain of symbolic links that a download follows.
const maxLinks = 40

// followLinks returns the path that a chain of symbolic links leads to. The path need not exist. The
// chain ends early at an open descriptor, such as the target of /dev/stdout.
func followLinks(name string) (string, error) {
	// Stat fails if the kernel forbids following the link, such as another user's link in /tmp.
	if _, err := os.Stat(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for range maxLinks + 1 {
		target, err := os.Readlink(name)
		if err != nil || descriptorOf(name) >= 0 {
			return name, nil
		}
		if !filepath.IsAbs(target) {
			target = sibling(name, target)
		}
		name = target
	}
	return "", &fs.PathError{Op: "open", Path: name, Err: syscall.ELOOP}
}

// sibling returns the path of rel in the folder that contains name. Unlike [filepath.Join], it keeps
// "link/..", which is the parent of the link's target.
func sibling(name, rel string) string {
	folder, _ := filepath.Split(name)
	return folder + rel
}

// descriptorOf returns the number of this process's descriptor that name refers to, or -1.
func descriptorOf(name string) int {
	number, err := strconv.Atoi(filepath.Base(name))
	if err != nil {
		return -1
	}
	folder, err := filepath.EvalSymlinks(sibling(name, "."))
	if err != nil || folder != "/dev/fd" && folder != "/proc/"+strconv.Itoa(os.Getpid())+"/fd" {
		return -1
	}
	return number
}

// IsStandardOutput reports whether name leads to the standard output of this process, as /dev/stdout does.
func IsStandardOutput(name string) bool {
	name, err := followLinks(name)
	return err == nil && descriptorOf(name) == 1
}

// openInPlace opens a pipe, a device or an open descriptor. The file behind a descriptor is not truncated.
func openInPlace(name string) (f *os.File, commit func(error) error, err error) {
	flags := os.O_WRONLY
	switch descriptor := descriptorOf(name); {
	case descriptor == 2:
		return os.Stderr, func(err error) error { return err }, nil
	case descriptor >= 0:
		flags |= os.O_APPEND
	}
	f, err = os.OpenFile(name, flags, 0)
	return f, func(err error) error { return errors.Join(err, f.Close()) }, err
}

// targetFolder is the folder into which a download copies several objects.
type targetFolder struct {
	*os.Root
	isNew bool // isNew reports that the download has created the folder.

	mu sync.Mutex // mu serializes the changes of the folder's mode.
}

// makeFolders creates dir and its parents below the target, with the recorded modes. It fails if one of them is a symbolic
// link. Existing folders keep their modes.
func (t *targetFolder) makeFolders(dir string, modes folderModes) error {
	var names []string
	if dir != "." {
		names = strings.Split(dir, "/")
	}
	if t.isNew && len(modes) > len(names) {
		t.restrict(modes.from(len(names)))
	}
	parent := ""
	for i, name := range names {
		parent = path.Join(parent, name)
		if err := refuseLink(t, parent); err != nil {
			return err
		}
		if err := t.MkdirAll(parent, modes.at(len(names)-1-i)); err != nil {
			return err
		}
	}
	return nil
}

// restrict clears each permission bit of the target folder that is not set in mode.
func (t *targetFolder) restrict(mode fs.FileMode) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if info, err := t.Stat("."); err == nil && info.Mode().Perm()&^mode != 0 {
		_ = t.Chmod(".", info.Mode()&^(fs.ModePerm&^mode)) // If this call fails, the files get restricted modes instead.
	}
}

// refuseLink fails if name is a symbolic link.
func refuseLink(folder localFolder, name string) error {
	if info, err := folder.Lstat(name); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: quoted(name) + " is a symbolic link, and links inside the target folder are not followed",
		Fix: "remove the link, or name it as DST in a separate command",
	}
}
