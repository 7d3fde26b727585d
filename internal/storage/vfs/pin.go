package vfs

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// ErrDisplaced means that the path of a pinned directory leads elsewhere, or nowhere.
var ErrDisplaced = errors.New("the directory was unmounted, moved or deleted")

var errReleased = errors.New("the directory has been closed")

// Pin is a file system that is tied to one directory. Paths below the directory keep leading into that same directory,
// even if the directory's path later leads elsewhere. If the disk is unmounted lazily, new files therefore still go to
// the disk, and not into the empty mount point.
//
// On Linux, a Pin keeps the directory open and resolves paths through /proc/self/fd. Elsewhere it checks the path
// before each call, which leaves a short race. A Pin binds paths only if it wraps [OS]. Whichever file system it wraps,
// it reports the device's errors and closes the files that its users have abandoned.
type Pin struct {
	FS
	dir      string
	onError  func(path string)
	anchor   atomic.Pointer[anchor] // anchor is nil while no path is bound.
	released atomic.Bool

	mu    sync.Mutex // mu guards files.
	files map[*pinnedFile]struct{}
}

// anchor is the directory to which a Pin binds paths.
type anchor struct {
	dir    string
	info   os.FileInfo
	handle *os.File // handle is nil if the system cannot resolve paths through an open directory.
	alias  string   // alias is the path that leads to handle.
}

// NewPin returns a Pin for dir that binds nothing until [Pin.Attach]. It calls onError after each call on a path in dir that
// fails with an error for which [IsDeviceError] is true. onError must not block.
func NewPin(fsys FS, dir string, onError func(path string)) *Pin {
	return &Pin{FS: fsys, dir: filepath.Clean(dir), onError: onError, files: map[*pinnedFile]struct{}{}}
}

// Attach binds the directory, or its nearest parent if the directory does not exist. It writes nothing.
func (p *Pin) Attach() error {
	if p.FS != OS() {
		return nil
	}
	for dir := p.dir; ; dir = filepath.Dir(dir) {
		err := p.bind(dir, dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return err
		}
	}
}

// MakeDir creates the directory on the file system that [Pin.Attach] has found, and binds it. No other call may be running.
func (p *Pin) MakeDir() error {
	if a := p.anchor.Load(); a == nil || a.dir == p.dir {
		return nil // The directory exists, or the caller may create it by its path.
	}
	if err := MkdirAll(p, p.dir); err != nil {
		return err
	}
	return p.at(p.dir, func(path string) error { return p.bind(p.dir, path) })
}

func (p *Pin) bind(dir, path string) error {
	a, err := newAnchor(dir, path)
	if err == nil {
		p.anchor.Swap(a).close()
	}
	return err
}

func (a *anchor) close() {
	if a != nil && a.handle != nil {
		_ = a.handle.Close() // The handle was only read.
	}
}

// Check returns [ErrDisplaced] if the bound directory is not at its path anymore.
func (p *Pin) Check() error {
	a := p.anchor.Load()
	if a == nil {
		return nil
	}
	info, err := os.Stat(a.dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(info, a.info) {
		return ErrDisplaced
	}
	return err
}

// Detach undoes [Pin.Attach]. Open files stay open.
func (p *Pin) Detach() { p.anchor.Swap(nil).close() }

// Release closes the directory and its open files, so that the disk can be unmounted. All later calls on paths in the
// directory fail. No goroutine may still write to the descriptor of a file.
func (p *Pin) Release() {
	p.mu.Lock()
	p.released.Store(true)
	left := slices.Collect(maps.Keys(p.files))
	p.mu.Unlock()
	for _, f := range left {
		_ = f.Close() // The file's owner has abandoned it.
	}
	p.anchor.Load().close()
}

// within returns a name relative to dir, and whether the name is in dir.
func within(dir, name string) (string, bool) {
	rel, err := filepath.Rel(dir, name)
	return rel, err == nil && filepath.IsLocal(rel)
}

// at calls f with the path under which the underlying file system finds name.
func (p *Pin) at(name string, f func(path string) error) error {
	a, base := p.anchor.Load(), p.dir
	if a != nil {
		base = a.dir
	}
	rel, isInside := within(base, name)
	switch {
	case !isInside:
		return f(name)
	case p.released.Load():
		return &os.PathError{Op: "access", Path: name, Err: errReleased}
	case a == nil || a.handle == nil:
		if err := p.Check(); err != nil {
			return p.note(name, &os.PathError{Op: "access", Path: name, Err: err})
		}
		return p.note(name, f(name))
	}
	return p.note(name, a.use(func() error { return f(a.alias + "/" + rel) }))
}

// use calls f, and keeps the handle's file descriptor from being reused meanwhile.
func (a *anchor) use(f func() error) (err error) {
	conn, unusable := a.handle.SyscallConn()
	if unusable != nil || conn.Control(func(uintptr) { err = f() }) != nil {
		return &os.PathError{Op: "access", Path: a.dir, Err: errReleased}
	}
	return err
}

// note reports err if it comes from the device. In any error, it also replaces the internal alias paths by the caller's
// paths.
func (p *Pin) note(name string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	if IsDeviceError(err) {
		p.onError(name)
	}
	a := p.anchor.Load()
	if e, ok := errors.AsType[*os.PathError](err); ok {
		a.restore(&e.Path)
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		a.restore(&e.Old)
		a.restore(&e.New)
	}
	return err
}

// restore replaces the alias in a path by the directory's name.
func (a *anchor) restore(path *string) {
	if a == nil || a.handle == nil {
		return
	}
	if rel, ok := strings.CutPrefix(*path, a.alias+"/"); ok {
		*path = filepath.Join(a.dir, rel)
	}
}

func valueAt[T any](p *Pin, name string, f func(path string) (T, error)) (v T, err error) {
	err = p.at(name, func(path string) (err error) {
		v, err = f(path)
		return err
	})
	return v, err
}

// atBoth is like at for a call with two names.
func (p *Pin) atBoth(old, name string, f func(oldPath, path string) error) error {
	var result error
	err := p.at(old, func(oldPath string) error {
		result = p.at(name, func(path string) error { return f(oldPath, path) })
		return nil
	})
	if err != nil {
		return err
	}
	return result
}

func (p *Pin) open(name string, open func(path string) (File, error)) (File, error) {
	f, err := valueAt(p, name, open)
	if err != nil {
		return nil, err
	}
	pinned := &pinnedFile{File: f, pin: p, name: name}
	pinned.idle.L = &pinned.mu
	p.mu.Lock()
	p.files[pinned] = struct{}{}
	p.mu.Unlock()
	if _, isInside := within(p.dir, name); p.released.Load() && isInside {
		return nil, errors.Join(&os.PathError{Op: "open", Path: name, Err: errReleased}, pinned.Close())
	}
	return pinned, nil
}

// Create implements [FS].
func (p *Pin) Create(name string, c pebblevfs.DiskWriteCategory) (File, error) {
	return p.open(name, func(path string) (File, error) { return p.FS.Create(path, c) })
}

// Open implements [FS].
func (p *Pin) Open(name string, o ...OpenOption) (File, error) {
	return p.open(name, func(path string) (File, error) { return p.FS.Open(path, o...) })
}

// OpenReadWrite implements [FS].
func (p *Pin) OpenReadWrite(name string, c pebblevfs.DiskWriteCategory, o ...OpenOption) (File, error) {
	return p.open(name, func(path string) (File, error) { return p.FS.OpenReadWrite(path, c, o...) })
}

// OpenDir implements [FS].
func (p *Pin) OpenDir(name string) (File, error) { return p.open(name, p.FS.OpenDir) }

// ReuseForWrite implements [FS].
func (p *Pin) ReuseForWrite(old, name string, c pebblevfs.DiskWriteCategory) (File, error) {
	if err := p.Rename(old, name); err != nil {
		return nil, err
	}
	return p.OpenReadWrite(name, c)
}

// Link implements [FS].
func (p *Pin) Link(old, name string) error { return p.atBoth(old, name, p.FS.Link) }

// Rename implements [FS].
func (p *Pin) Rename(old, name string) error { return p.atBoth(old, name, p.FS.Rename) }

// Remove implements [FS].
func (p *Pin) Remove(name string) error { return p.at(name, p.FS.Remove) }

// RemoveAll implements [FS].
func (p *Pin) RemoveAll(name string) error { return p.at(name, p.FS.RemoveAll) }

// MkdirAll implements [FS].
func (p *Pin) MkdirAll(dir string, perm os.FileMode) error {
	return p.at(dir, func(path string) error { return p.FS.MkdirAll(path, perm) })
}

// List implements [FS].
func (p *Pin) List(dir string) ([]string, error) { return valueAt(p, dir, p.FS.List) }

// Stat implements [FS].
func (p *Pin) Stat(name string) (pebblevfs.FileInfo, error) { return valueAt(p, name, p.FS.Stat) }

// GetDiskUsage implements [FS].
func (p *Pin) GetDiskUsage(dir string) (pebblevfs.DiskUsage, error) {
	return valueAt(p, dir, p.FS.GetDiskUsage)
}

// Free returns the available space of the bound file system, even if the directory does not exist.
func (p *Pin) Free() uint64 {
	dir := p.dir
	if a := p.anchor.Load(); a != nil {
		dir = a.dir
	}
	free, _ := Free(p, dir)
	return free
}

// Unwrap implements [FS].
func (p *Pin) Unwrap() FS { return p.FS }

// lockedAnchors lists the directories in which a Pin holds a lock. The system's locks exclude only other processes, and
// Pebble recognizes this process's locks by their paths, which differ between two Pins.
var lockedAnchors struct {
	sync.Mutex
	all []*anchor
}

// Lock implements [FS]. A process can hold one lock in each bound directory.
func (p *Pin) Lock(name string) (io.Closer, error) {
	a := p.anchor.Load()
	if a == nil {
		return valueAt(p, name, p.FS.Lock)
	}
	if !a.claim() {
		return nil, &os.PathError{Op: "lock", Path: name, Err: errors.New("this process still has the directory open")}
	}
	lock, err := valueAt(p, name, p.FS.Lock)
	if err != nil {
		a.unclaim()
		return nil, err
	}
	return pinnedLock{lock, a}, nil
}

func (a *anchor) claim() bool {
	lockedAnchors.Lock()
	defer lockedAnchors.Unlock()
	if slices.ContainsFunc(lockedAnchors.all, func(other *anchor) bool { return os.SameFile(a.info, other.info) }) {
		return false
	}
	lockedAnchors.all = append(lockedAnchors.all, a)
	return true
}

func (a *anchor) unclaim() {
	lockedAnchors.Lock()
	defer lockedAnchors.Unlock()
	lockedAnchors.all = slices.DeleteFunc(lockedAnchors.all, func(other *anchor) bool { return other == a })
}

type pinnedLock struct {
	io.Closer
	anchor *anchor
}

func (l pinnedLock) Close() error {
	defer l.anchor.unclaim()
	return l.Closer.Close()
}
