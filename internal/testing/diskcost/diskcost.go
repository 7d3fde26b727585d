// Package diskcost counts the operations that a hard disk would perform for the calls to a file system. Tests use the
// counts to show that a task does not seek once for each record.
//
// Opening a file costs a seek, and so does a read or a write that does not continue the previous one. The model reads
// ahead only if the caller requests it, as Pebble does when it scans tables. The model has no other cache. The model
// does not delay any call.
//
// The package starts no goroutines. FS.mu guards the counts, and may be locked under file.mu.
package diskcost

import (
	"maps"
	"slices"
	"sync"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// maxGap is the longest forward skip that needs no seek. The head passes over the gap, which therefore counts as read.
const maxGap = 32 << 10

// readAhead is the default read-ahead of Linux. It applies to a file that is opened for sequential reads.
const readAhead = 128 << 10

// Counts is the work of a disk.
type Counts struct {
	Seeks, Flushes int
	Read, Written  int64 // Read and Written are in bytes.
}

func (c Counts) plus(d Counts) Counts {
	return Counts{c.Seeks + d.Seeks, c.Flushes + d.Flushes, c.Read + d.Read, c.Written + d.Written}
}

// ByFile maps the path of each file to the work that the file has caused.
type ByFile map[string]Counts

// Sum returns the work of the files that match. A nil function matches every file.
func (b ByFile) Sum(match func(path string) bool) (sum Counts) {
	for path, c := range b {
		if match == nil || match(path) {
			sum = sum.plus(c)
		}
	}
	return sum
}

// FS is a file system on one modelled disk. It is safe for concurrent use.
type FS struct {
	vfs.FS

	mu     sync.Mutex
	counts ByFile
	path   string // path and offset are the position of the disk's head.
	offset int64
}

// New returns a file system that counts the calls to fs. The files of fs must be in memory, because the storage
// engine accesses a real file through its descriptor.
func New(fs vfs.FS) *FS { return &FS{FS: fs, counts: ByFile{}} }

// Take returns the work since the last call.
func (fs *FS) Take() ByFile {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	counts := maps.Clone(fs.counts)
	clear(fs.counts)
	return counts
}

// Unwrap returns the file system that fs counts.
func (fs *FS) Unwrap() vfs.FS { return fs.FS }

// lookUp counts the read of a file's inode.
func (fs *FS) lookUp(path string) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.counts[path] = fs.counts[path].plus(Counts{Seeks: 1})
	fs.path = ""
}

// transfer counts a read or a write at an offset.
func (fs *FS) transfer(path string, offset int64, c Counts) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	gap := offset - fs.offset
	fs.offset = offset + c.Read + c.Written
	if path == fs.path && gap >= 0 && gap <= maxGap {
		c.Read += gap
	} else {
		c.Seeks++
	}
	fs.path = path
	fs.counts[path] = fs.counts[path].plus(c)
}

func (fs *FS) flush(path string) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.counts[path] = fs.counts[path].plus(Counts{Flushes: 1})
}

func (fs *FS) counted(path string, f vfs.File, err error, o ...vfs.OpenOption) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	fs.lookUp(path)
	return &file{File: f, fs: fs, path: path, isSequential: slices.Contains(o, pebblevfs.SequentialReadsOption)}, nil
}

// Stat implements [vfs.FS].
func (fs *FS) Stat(name string) (pebblevfs.FileInfo, error) {
	fs.lookUp(name)
	return fs.FS.Stat(name)
}

// Create implements [vfs.FS].
func (fs *FS) Create(name string, c pebblevfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	return fs.counted(name, f, err)
}

// Open implements [vfs.FS].
func (fs *FS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, o...)
	return fs.counted(name, f, err, o...)
}

// OpenReadWrite implements [vfs.FS].
func (fs *FS) OpenReadWrite(name string, c pebblevfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, c, o...)
	return fs.counted(name, f, err)
}

// OpenDir implements [vfs.FS].
func (fs *FS) OpenDir(name string) (vfs.File, error) {
	f, err := fs.FS.OpenDir(name)
	return fs.counted(name, f, err)
}

type file struct {
	vfs.File
	fs     *FS
	path   string
	offset int64 // offset is the position of Read and Write.

	isSequential bool
	mu           sync.Mutex
	from, to     int64 // from and to delimit the bytes that the last read-ahead has loaded.
}

func (f *file) isLoaded(offset, length int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.from <= offset && offset+length <= f.to
}

func (f *file) Prefetch(offset, length int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.from, f.to = offset, max(offset, min(offset+length, info.Size()))
	f.fs.transfer(f.path, offset, Counts{Read: f.to - f.from})
	return nil
}

func (f *file) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	f.fs.transfer(f.path, f.offset, Counts{Read: int64(n)})
	f.offset += int64(n)
	return n, err
}

func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	switch {
	case f.isLoaded(offset, int64(n)):
	case f.isSequential && err == nil:
		err = f.Prefetch(offset, max(int64(n), readAhead))
	default:
		f.fs.transfer(f.path, offset, Counts{Read: int64(n)})
	}
	return n, err
}

func (f *file) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.fs.transfer(f.path, f.offset, Counts{Written: int64(n)})
	f.offset += int64(n)
	return n, err
}

func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(p, offset)
	f.fs.transfer(f.path, offset, Counts{Written: int64(n)})
	return n, err
}

func (f *file) Sync() error {
	f.fs.flush(f.path)
	return f.File.Sync()
}

func (f *file) SyncData() error {
	f.fs.flush(f.path)
	return f.File.SyncData()
}
