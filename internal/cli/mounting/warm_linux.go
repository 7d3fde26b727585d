package mounting

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/diskcache"
)

// warmWorkers is how many files are open at a time, and how many ranges are warmed at a time.
const warmWorkers = 8

// openDiskCache opens the disk cache, if the mount has one.
func (m *Mount) openDiskCache() (err error) {
	o := m.cfg.DiskCache
	if o.Dir == "" {
		return nil
	}
	inMount := refusal(foci.Invalid, m.cfg.Dir, "the disk cache is inside the mount point", "choose a directory on a local disk")
	if dir, _ := filepath.Abs(o.Dir); isWithin(dir, m.cfg.Dir) { // Open reports an error of Abs.
		return inMount
	}
	o.Logger = m.cfg.Logger
	if m.diskCache, err = diskcache.Open(o); err == nil && isWithin(m.diskCache.Dir(), m.cfg.Dir) {
		m.diskCache.Close()
		return inMount
	}
	return err
}

func isWithin(path, dir string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}

// warming is the state of one call of [Warm].
type warming struct {
	ranges chan struct{} // ranges is a semaphore.

	mu     sync.Mutex // guards the fields below
	result Warmed
	report func(error)
	space  map[uint64]int64 // space maps the device of each mount to the disk space that its files take.
	shared map[int64]bool   // shared holds the IDs of the shared entries whose space has been counted.
}

// Warm makes mounts copy files and directory trees into their disk caches. Below a path, it follows no symbolic link
// and enters no other mount. If Warm cannot read a file, it calls the report function and continues.
func Warm(ctx context.Context, paths []string, report func(error)) (Warmed, error) {
	w := &warming{ranges: make(chan struct{}, warmWorkers), report: report, space: map[uint64]int64{}, shared: map[int64]bool{}}
	var err error
	for i := 0; i < len(paths) && err == nil; i++ {
		err = w.tree(ctx, paths[i])
	}
	return w.result, err
}

func (w *warming) tree(ctx context.Context, path string) error {
	root, device, err := findWarmRoot(path)
	if err != nil {
		return err
	}
	files, ctx := errgroup.WithContext(ctx)
	files.SetLimit(warmWorkers)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			w.skip(err)
		case d.IsDir():
			if info, err := d.Info(); err == nil && deviceOf(info) != device {
				return filepath.SkipDir
			}
		case d.Type().IsRegular():
			files.Go(func() error { return w.file(ctx, path, device) })
		}
		return ctx.Err()
	})
	if failure := files.Wait(); failure != nil {
		return failure
	}
	return err
}

func deviceOf(info fs.FileInfo) uint64 { return uint64(info.Sys().(*syscall.Stat_t).Dev) }

// findWarmRoot resolves a path, and checks that the path is on a Foci mount.
func findWarmRoot(path string) (root string, device uint64, err error) {
	var info fs.FileInfo
	if root, err = filepath.EvalSymlinks(path); err == nil {
		info, err = os.Stat(root)
	}
	if err != nil {
		return "", 0, warmError(foci.Invalid, path, "the path cannot be used: "+err.Error(), "give a file or directory in a mount")
	}
	table, err := readMountTable()
	device = deviceOf(info)
	name := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	if err == nil && !slices.ContainsFunc(table, func(e mountEntry) bool { return e.device == name && e.fsType == fsType }) {
		err = warmError(foci.Invalid, path, "the path is not in a Foci mount", "mount with foci mount --disk-cache DIR, and give a path below the mount point")
	}
	return root, device, err
}

func warmError(kind foci.Kind, path, msg, fix string) error {
	return &foci.Error{Kind: kind, Op: "warm", Where: path, Msg: msg, Fix: fix}
}

// skip reports a file that cannot be read. A file that has been deleted needs no cache.
func (w *warming) skip(err error) {
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.Unreadable++
	w.report(err)
}

// file warms one file. It returns only the errors that would recur with every file.
func (w *warming) file(ctx context.Context, path string, device uint64) error {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		w.skip(err)
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil && (!info.Mode().IsRegular() || deviceOf(info) != device) { // The ioctl must not reach another driver.
		return nil
	}
	if err == nil {
		err = w.content(ctx, f, info.Size(), device)
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		w.skip(err)
		return nil
	}
	if err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.result.Files++
	}
	return err
}

// content warms the ranges of a file in parallel.
func (w *warming) content(ctx context.Context, f *os.File, size int64, device uint64) error {
	fd := int(f.Fd())
	steps, running := errgroup.WithContext(ctx)
	for off := int64(0); off < size && running.Err() == nil; off += diskcache.WarmStep {
		if off > 0 { // Skip the holes. After an error other than ENXIO, the ioctl reports the cause.
			if data, err := unix.Seek(fd, off, unix.SEEK_DATA); err == nil {
				off = data - data%diskcache.WarmStep
			} else if err == unix.ENXIO {
				break
			}
		}
		request := diskcache.Warming{Offset: off}
		w.ranges <- struct{}{}
		steps.Go(func() error {
			defer func() { <-w.ranges }()
			return w.step(f.Name(), fd, device, &request)
		})
	}
	if err := steps.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// step warms one range.
func (w *warming) step(path string, fd int, device uint64, r *diskcache.Warming) error {
	switch err := requestWarming(fd, r); err {
	case nil:
	case unix.ENODEV, unix.ENOTTY:
		return warmError(foci.Invalid, path, "the mount has no disk cache", "mount again with --disk-cache DIR")
	default:
		return &fs.PathError{Op: "warm", Path: path, Err: err}
	}
	return w.count(path, device, r)
}

// count adds the result of a range to the totals. It fails if the cache could not store the range, or is too small.
func (w *warming) count(path string, device uint64, r *diskcache.Warming) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.FetchedBytes += r.Fetched
	w.result.PresentBytes += r.Present
	w.result.EncryptedBytes += r.Encrypted
	// Do not count a failed range's space. Otherwise a parallel range could fail first, with the misleading error that
	// the cache is too small.
	if r.Failed > 0 {
		return warmError(foci.Busy, path, "the mount cannot write to its disk cache", "see the mount's log for the cause, such as a full disk")
	}
	w.space[device] += r.Space
	if r.SharedSpace > 0 && !w.shared[r.SharedID] {
		w.shared[r.SharedID] = true
		w.space[device] += r.SharedSpace
	}
	if w.space[device] > r.Capacity {
		return warmError(foci.TooLarge, path, fmt.Sprintf("the files do not fit into the disk cache, which has room for %d MiB", r.Capacity>>20),
			"warm fewer files, free space on the cache's disk, or mount with a larger --disk-cache-size")
	}
	return nil
}

// requestWarming sends [diskcache.WarmCommand] for an open file of a mount.
func requestWarming(fd int, r *diskcache.Warming) error {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), diskcache.WarmCommand, uintptr(unsafe.Pointer(r)))
	if errno != 0 {
		return errno
	}
	return nil
}
