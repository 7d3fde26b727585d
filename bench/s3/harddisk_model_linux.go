package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// The modelled hard disk has one head, and neither a command queue nor a write cache.
const (
	diskRate  = 200e6 // diskRate is in bytes per second.
	seekTime  = 8 * time.Millisecond
	flushTime = 8 * time.Millisecond
)

// diskWork is the work that a disk has done.
type diskWork struct {
	Seeks, Flushes int64
	Read, Written  int64 // Read and Written are in bytes.
	Busy           time.Duration
}

// plus returns w + factor × v.
func (w diskWork) plus(factor int64, v diskWork) diskWork {
	return diskWork{
		w.Seeks + factor*v.Seeks, w.Flushes + factor*v.Flushes, w.Read + factor*v.Read, w.Written + factor*v.Written,
		w.Busy + time.Duration(factor)*v.Busy,
	}
}

// diskModel computes the cost of a disk's requests.
type diskModel struct {
	work  diskWork
	head  int64 // head is the offset at which the last transfer ended.
	dirty bool  // dirty reports whether data was written after the last flush.
}

func transferTime(bytes int64) time.Duration {
	return time.Duration(float64(bytes) * (float64(time.Second) / diskRate))
}

// transfer moves the head to offset and over length bytes. The head passes over a gap if that is faster than a seek.
func (m *diskModel) transfer(offset, length int64) {
	move := transferTime(offset - m.head)
	if move < 0 || move > seekTime {
		move = seekTime
		m.work.Seeks++
	}
	m.head = offset + length
	m.work.Busy += move + transferTime(length)
}

func (m *diskModel) read(offset, length int64) {
	m.work.Read += length
	m.transfer(offset, length)
}

func (m *diskModel) write(offset, length int64) {
	m.work.Written += length
	m.dirty = true
	m.transfer(offset, length)
}

func (m *diskModel) flush() {
	if m.dirty {
		m.dirty = false
		m.work.Flushes++
		m.work.Busy += flushTime
	}
}

// slowImage is a FUSE file that serves a disk image at the speed of the model.
type slowImage struct {
	fs.Inode
	image *os.File
	size  int64

	mu       sync.Mutex // mu guards the fields below, and is held while a request waits.
	slowdown int        // slowdown multiplies the waits, but not the counted time.
	model    diskModel
	free     time.Time // free is the time at which the disk finishes its current work.
}

// perform applies a request to the model, and waits until the disk would have finished the request.
func (d *slowImage) perform(request func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.model.work.Busy
	request()
	if now := time.Now(); now.Sub(d.free) > time.Millisecond { // A shorter gap means that the last sleep overshot, not that the disk was idle.
		d.free = now
	}
	d.free = d.free.Add((d.model.work.Busy - before) * time.Duration(d.slowdown))
	time.Sleep(time.Until(d.free))
}

func (d *slowImage) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, uint64(d.size)
	return 0
}

func (d *slowImage) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *slowImage) Read(_ context.Context, _ fs.FileHandle, dest []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	n, err := d.image.ReadAt(dest, offset)
	d.perform(func() { d.model.read(offset, int64(n)) })
	return fuse.ReadResultData(dest[:n]), fs.ToErrno(err)
}

func (d *slowImage) Write(_ context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	n, err := d.image.WriteAt(data, offset)
	d.perform(func() { d.model.write(offset, int64(n)) })
	return uint32(n), fs.ToErrno(err)
}

func (d *slowImage) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	d.perform(d.model.flush)
	return 0
}

// workFile is a FUSE file that holds a disk's [diskWork] as JSON.
type workFile struct {
	fs.Inode
	disk *slowImage
}

func (w *workFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	w.disk.mu.Lock()
	defer w.disk.mu.Unlock()
	text, err := json.Marshal(w.disk.model.work)
	return fixedText(text), fuse.FOPEN_DIRECT_IO, fs.ToErrno(err)
}

// slowdownFile is a FUSE file that sets a disk's slowdown to the number that is written to the file.
type slowdownFile struct {
	fs.Inode
	disk *slowImage
}

func (s *slowdownFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (s *slowdownFile) Write(_ context.Context, _ fs.FileHandle, data []byte, _ int64) (uint32, syscall.Errno) {
	slowdown, err := strconv.Atoi(string(data))
	if err != nil {
		return 0, syscall.EINVAL
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	s.disk.slowdown = slowdown
	return uint32(len(data)), 0
}

type fixedText []byte

func (t fixedText) Read(_ context.Context, _ []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	return fuse.ReadResultData(t[min(offset, int64(len(t))):]), 0
}

// modelVariable is the environment variable that makes this program serve a modelled disk. Its value is the
// slowdown, a space and the disk's path.
const modelVariable = "FOCI_BENCH_DISK"

// serveDiskIfRequested serves a modelled disk until it is unmounted, and then exits. It returns at once unless
// [newHardDisk] has started this process. The model needs its own process, because a process that waits for its own
// FUSE server cannot be killed.
func serveDiskIfRequested() {
	factor, path, requested := strings.Cut(os.Getenv(modelVariable), " ")
	if !requested {
		return
	}
	slowdown, err := strconv.Atoi(factor)
	if err == nil {
		err = serveDisk(&hardDisk{dir: path, slowdown: slowdown})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "serve the modelled disk:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveDisk(h *hardDisk) error {
	image, err := os.OpenFile(h.image(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer image.Close()
	info, err := image.Stat()
	if err != nil {
		return err
	}
	d, root := &slowImage{image: image, size: info.Size(), slowdown: h.slowdown}, &fs.Inode{}
	server, err := fs.Mount(h.model(), root, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMount: true, DisableSplice: true, MaxWrite: 1 << 20, Name: "harddisk"},
		OnAdd: func(ctx context.Context) {
			root.AddChild("disk", root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
			root.AddChild("work", root.NewPersistentInode(ctx, &workFile{disk: d}, fs.StableAttr{}), false)
			root.AddChild("slowdown", root.NewPersistentInode(ctx, &slowdownFile{disk: d}, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return err
	}
	server.Wait()
	return nil
}
