package testserver

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"unsafe"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// systemDiskSize is the size of the disk that holds a machine's home directory.
const systemDiskSize = 20 << 30

// devices counts the disks of this process, so that each has its own device number.
var devices atomic.Uint32

// diskFS is the file system of one machine. It stores real files without fsync, and shows each mounted directory as a
// device with its own size. A disk reports its free space, but does not refuse a write beyond that space.
type diskFS struct {
	vfs.FS
	home   string
	system *disk

	mu      sync.Mutex
	mounted []*disk // guarded by mu
}

type disk struct {
	dir    string
	size   int64
	device uint32

	// isMeasured is cleared by each fsync and removal, so that an idle disk is not measured again.
	isMeasured atomic.Bool
	used       atomic.Int64
}

func newDiskFS(home string) *diskFS {
	system := &disk{dir: filepath.Join(home, ".local"), size: systemDiskSize, device: devices.Add(1)}
	return &diskFS{FS: testcluster.Unsynced(vfs.OS()), home: home, system: system}
}

func (f *diskFS) mount(size int64) (dir string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	dir = filepath.Join(f.home, fmt.Sprint("disk", len(f.mounted)+1))
	f.mounted = append(f.mounted, &disk{dir: dir, size: size, device: devices.Add(1)})
	return dir, os.MkdirAll(dir, 0o700)
}

func (f *diskFS) dirs() (dirs []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range f.mounted {
		dirs = append(dirs, d.dir)
	}
	return dirs
}

func (f *diskFS) diskOf(path string) *disk {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range f.mounted {
		if mounts.Contains(d.dir, path) {
			return d
		}
	}
	return f.system
}

func (d *disk) measure() (used int64) {
	_ = filepath.WalkDir(d.dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() { // A file that has just been removed uses no space.
			return nil
		}
		if info, err := e.Info(); err == nil {
			used += info.Size()
		}
		return nil
	})
	return used
}

func (f *diskFS) GetDiskUsage(path string) (pebblevfs.DiskUsage, error) {
	if _, err := os.Stat(path); err != nil {
		return pebblevfs.DiskUsage{}, err
	}
	d := f.diskOf(path)
	if !d.isMeasured.Swap(true) {
		d.used.Store(d.measure())
	}
	used := min(d.used.Load(), d.size)
	return pebblevfs.DiskUsage{TotalBytes: uint64(d.size), UsedBytes: uint64(used), AvailBytes: uint64(d.size - used)}, nil
}

func (f *diskFS) Stat(path string) (pebblevfs.FileInfo, error) {
	info, err := f.FS.Stat(path)
	if err != nil {
		return nil, err
	}
	return deviceInfo{info, f.diskOf(path).device}, nil
}

type deviceInfo struct {
	pebblevfs.FileInfo
	device uint32
}

// DeviceID builds the ID from a major and a minor number with an unsafe conversion, because Pebble has no constructor for
// the type.
func (i deviceInfo) DeviceID() pebblevfs.DeviceID {
	numbers := [unsafe.Sizeof(pebblevfs.DeviceID{}) / 4]uint32{1, i.device}
	return *(*pebblevfs.DeviceID)(unsafe.Pointer(&numbers))
}

func (f *diskFS) Create(path string, c pebblevfs.DiskWriteCategory) (vfs.File, error) {
	return f.diskOf(path).watch(f.FS.Create(path, c))
}

func (f *diskFS) OpenReadWrite(path string, c pebblevfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	if filepath.Base(path) == diskwatch.ProbeFile { // The node syncs this file every two seconds even on an idle disk, but the file's size never changes.
		return f.FS.OpenReadWrite(path, c, o...)
	}
	return f.diskOf(path).watch(f.FS.OpenReadWrite(path, c, o...))
}

func (f *diskFS) Remove(path string) error {
	defer f.diskOf(path).isMeasured.Store(false)
	return f.FS.Remove(path)
}

func (f *diskFS) RemoveAll(path string) error {
	defer f.diskOf(path).isMeasured.Store(false)
	return f.FS.RemoveAll(path)
}

func (f *diskFS) Unwrap() vfs.FS { return f.FS }

func (d *disk) watch(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return watchedFile{f, d}, nil
}

type watchedFile struct {
	vfs.File
	disk *disk
}

func (f watchedFile) Sync() error {
	f.disk.isMeasured.Store(false)
	return f.File.Sync()
}

func (f watchedFile) SyncData() error {
	f.disk.isMeasured.Store(false)
	return f.File.SyncData()
}
