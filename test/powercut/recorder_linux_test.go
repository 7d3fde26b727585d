package powercut

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// flushTime is the duration of a flush. If flushes were instant, a premature acknowledgement would rarely precede its flush.
const flushTime = time.Millisecond

// maxRequest is the size of the largest FUSE read or write.
const maxRequest = 1 << 20

type eventKind int

const (
	wrote eventKind = iota
	flushed
	attempted
	acknowledged
)

// event is a write or flush of a disk, or a step in the change of an item.
type event struct {
	kind   eventKind
	name   string // name is the disk or the item.
	offset int64
	data   []byte
	began  int    // began is the number of events before the start of a flush. Only their writes become durable.
	value  string // value is the new value of the item.
}

// recorder holds the disks of a cluster, and puts all events in one order.
type recorder struct {
	mu    sync.Mutex
	disks map[string]image // disks includes the unflushed writes.
	recording
	spindles spindles
}

func newRecorder(start state) *recorder {
	start.Disks = maps.Clone(start.Disks)
	return &recorder{disks: cloneImages(start.Disks), recording: recording{start: start}}
}

func (r *recorder) add(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
	if e.kind == wrote {
		r.disks[e.name].write(e.data, e.offset)
	}
}

// attempt records that an item may have the value from here on. Call attempt before sending the request.
func (r *recorder) attempt(item, value string) {
	r.add(event{kind: attempted, name: item, value: value})
}

// acknowledge records that an item must have the value from here on.
func (r *recorder) acknowledge(item, value string) {
	r.add(event{kind: acknowledged, name: item, value: value})
}

// begin excludes the events so far from the choice of cuts.
func (r *recorder) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.first = len(r.events)
}

// end returns the events so far.
func (r *recorder) end() *recording {
	r.mu.Lock()
	defer r.mu.Unlock()
	snapshot := r.recording
	return &snapshot
}

// replace exchanges an unmounted disk, and forgets the writes to the old disk. Call replace before begin.
func (r *recorder) replace(disk string, im image) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start.Disks[disk], r.disks[disk] = im, maps.Clone(im)
	r.events = slices.DeleteFunc(r.events, func(e event) bool { return e.name == disk })
}

// serve exposes each disk as a file in a new directory, until the test ends.
func (r *recorder) serve(t *testing.T) (dir string) {
	dir, root := t.TempDir(), &fs.Inode{}
	// If go-fuse opened the device, the nodes would inherit the descriptor. The connection would then survive a panic of this
	// process, and the nodes and every sync on the machine would wait forever for the disks.
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	must(t, err)
	must(t, unix.Mount("powercut", dir, "fuse.powercut", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,max_read=%d", fd, maxRequest)))
	// The kernel frees loop devices in the background, and stops the FUSE server when the last device is freed.
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	_, err = fs.Mount(fmt.Sprint("/dev/fd/", fd), root, &fs.Options{
		MountOptions: fuse.MountOptions{DisableSplice: true, MaxWrite: maxRequest},
		OnAdd: func(ctx context.Context) {
			for name := range r.disks {
				root.AddChild(name, root.NewPersistentInode(ctx, &diskFile{recorder: r, name: name}, fs.StableAttr{}), false)
			}
		},
	})
	must(t, err)
	return dir
}

// diskFile is the backing file of a loop device. The loop driver turns each flush of the device into an fsync of the file.
type diskFile struct {
	fs.Inode
	recorder *recorder
	name     string
}

func (d *diskFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, diskSize
	return 0
}

// Open bypasses the page cache, which would delay and reorder the writes.
func (d *diskFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *diskFile) Read(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	d.recorder.spindles.use(d.name)
	d.recorder.mu.Lock()
	defer d.recorder.mu.Unlock()
	d.recorder.disks[d.name].read(b, offset)
	return fuse.ReadResultData(b), 0
}

func (d *diskFile) Write(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (uint32, syscall.Errno) {
	d.recorder.spindles.use(d.name)
	d.recorder.add(event{kind: wrote, name: d.name, offset: offset, data: bytes.Clone(b)})
	return uint32(len(b)), 0
}

func (d *diskFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	began := len(d.recorder.end().events)
	time.Sleep(flushTime)
	d.recorder.add(event{kind: flushed, name: d.name, began: began})
	return 0
}
