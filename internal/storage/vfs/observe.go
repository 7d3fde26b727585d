package vfs

import (
	"io"
	"os"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Observer is notified when each I/O call begins and ends. Its methods are called concurrently and
// must not block.
type Observer interface {
	Begin(diskhealth.Call) diskhealth.Ticket
	End(diskhealth.Ticket)
}

// Observe returns fs with every call reported to o. That includes the system calls that this
// package makes on a file's descriptor. Pebble's own health check covers neither these system calls
// nor reads.
func Observe(fs FS, o Observer) FS { return &observedFS{FS: fs, observer: o} }

// call is an I/O call in flight. The zero value is a call that nothing observes.
type call struct {
	observer Observer
	ticket   diskhealth.Ticket
}

func (c call) end() {
	if c.observer != nil {
		c.observer.End(c.ticket)
	}
}

// beginOn reports a system call on the descriptor of f, which bypasses the methods of f.
func beginOn(f File, op diskhealth.Op) call {
	switch f := f.(type) {
	case *observedFile:
		return f.fs.begin(op, f.name)
	case *waitingFile:
		return beginOn(f.File, op)
	}
	return call{}
}

type observedFS struct {
	FS
	observer Observer
}

func (fs *observedFS) begin(op diskhealth.Op, path string) call {
	return call{fs.observer, fs.observer.Begin(diskhealth.Call{Op: op, Path: path})}
}

func (fs *observedFS) open(op diskhealth.Op, name string, open func() (File, error)) (File, error) {
	defer fs.begin(op, name).end()
	f, err := open()
	if err != nil {
		return nil, err
	}
	return &observedFile{File: f, fs: fs, name: name}, nil
}

func (fs *observedFS) Unwrap() FS { return fs.FS }

func (fs *observedFS) Create(name string, c pebblevfs.DiskWriteCategory) (File, error) {
	return fs.open(diskhealth.Write, name, func() (File, error) { return fs.FS.Create(name, c) })
}

func (fs *observedFS) Open(name string, o ...OpenOption) (File, error) {
	return fs.open(diskhealth.Read, name, func() (File, error) { return fs.FS.Open(name, o...) })
}

func (fs *observedFS) OpenReadWrite(name string, c pebblevfs.DiskWriteCategory, o ...OpenOption) (File, error) {
	return fs.open(diskhealth.Write, name, func() (File, error) { return fs.FS.OpenReadWrite(name, c, o...) })
}

func (fs *observedFS) OpenDir(name string) (File, error) {
	return fs.open(diskhealth.Read, name, func() (File, error) { return fs.FS.OpenDir(name) })
}

func (fs *observedFS) ReuseForWrite(old, name string, c pebblevfs.DiskWriteCategory) (File, error) {
	return fs.open(diskhealth.Write, name, func() (File, error) { return fs.FS.ReuseForWrite(old, name, c) })
}

func (fs *observedFS) Link(old, name string) error {
	defer fs.begin(diskhealth.Write, name).end()
	return fs.FS.Link(old, name)
}

func (fs *observedFS) Remove(name string) error {
	defer fs.begin(diskhealth.Write, name).end()
	return fs.FS.Remove(name)
}

func (fs *observedFS) RemoveAll(name string) error {
	defer fs.begin(diskhealth.Write, name).end()
	return fs.FS.RemoveAll(name)
}

func (fs *observedFS) Rename(old, name string) error {
	defer fs.begin(diskhealth.Write, name).end()
	return fs.FS.Rename(old, name)
}

func (fs *observedFS) MkdirAll(dir string, perm os.FileMode) error {
	defer fs.begin(diskhealth.Write, dir).end()
	return fs.FS.MkdirAll(dir, perm)
}

func (fs *observedFS) Lock(name string) (io.Closer, error) {
	defer fs.begin(diskhealth.Write, name).end()
	return fs.FS.Lock(name)
}

func (fs *observedFS) List(dir string) ([]string, error) {
	defer fs.begin(diskhealth.Read, dir).end()
	return fs.FS.List(dir)
}

func (fs *observedFS) Stat(name string) (pebblevfs.FileInfo, error) {
	defer fs.begin(diskhealth.Read, name).end()
	return fs.FS.Stat(name)
}

func (fs *observedFS) GetDiskUsage(dir string) (pebblevfs.DiskUsage, error) {
	defer fs.begin(diskhealth.Read, dir).end()
	return fs.FS.GetDiskUsage(dir)
}

type observedFile struct {
	File
	fs   *observedFS
	name string
}

func (f *observedFile) Read(p []byte) (int, error) {
	defer f.fs.begin(diskhealth.Read, f.name).end()
	return f.File.Read(p)
}

func (f *observedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.fs.begin(diskhealth.Read, f.name).end()
	return f.File.ReadAt(p, off)
}

func (f *observedFile) Prefetch(off, n int64) error {
	defer f.fs.begin(diskhealth.Read, f.name).end()
	return f.File.Prefetch(off, n)
}

func (f *observedFile) Stat() (pebblevfs.FileInfo, error) {
	defer f.fs.begin(diskhealth.Read, f.name).end()
	return f.File.Stat()
}

func (f *observedFile) Write(p []byte) (int, error) {
	defer f.fs.begin(diskhealth.Write, f.name).end()
	return f.File.Write(p)
}

func (f *observedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.fs.begin(diskhealth.Write, f.name).end()
	return f.File.WriteAt(p, off)
}

func (f *observedFile) Preallocate(off, n int64) error {
	defer f.fs.begin(diskhealth.Write, f.name).end()
	return f.File.Preallocate(off, n)
}

func (f *observedFile) Close() error {
	defer f.fs.begin(diskhealth.Write, f.name).end()
	return f.File.Close()
}

// SyncTo counts as a write because it may only start the writeback.
func (f *observedFile) SyncTo(n int64) (bool, error) {
	defer f.fs.begin(diskhealth.Write, f.name).end()
	return f.File.SyncTo(n)
}

func (f *observedFile) Sync() error {
	defer f.fs.begin(diskhealth.Sync, f.name).end()
	return f.File.Sync()
}

func (f *observedFile) SyncData() error {
	defer f.fs.begin(diskhealth.Sync, f.name).end()
	return f.File.SyncData()
}
