package explorer

import (
	"io"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// mounts is the file system that one process sees. The data disks and the keeper's state are in memory. The other files
// of the node's directory are real, because the server reads some of them from the operating system. A power cut
// therefore does not tear those files.
type mounts struct {
	vfs.FS // FS holds the real files.
	system *disk

	// mu is write-locked while the process crashes, so that all disks keep the state of one moment.
	mu    sync.RWMutex
	media map[*disk]vfs.FS // guarded by mu
	// grave takes the place of the real files once the process has ended. It is guarded by mu.
	grave vfs.FS

	trap atomic.Pointer[trap]
}

// trap interrupts a process before one of its changes to a disk.
type trap struct {
	left            atomic.Int64             // left counts the changes until the interruption.
	counts          func(*disk, vfs.Op) bool // counts selects the changes.
	disk            *disk                    // disk is the disk of the interrupted change. It is set before sprung is closed.
	sprung, release chan struct{}
}

// newTrap returns a trap for the nth change that counts. The trap never springs if n is 0.
func newTrap(n int64, counts func(*disk, vfs.Op) bool) *trap {
	t := &trap{counts: counts, sprung: make(chan struct{}), release: make(chan struct{})}
	t.left.Store(n)
	return t
}

func newMounts(system *disk, disks []*disk) *mounts {
	m := &mounts{FS: testcluster.Unsynced(vfs.OS()), system: system, media: map[*disk]vfs.FS{}}
	m.mount(system)
	for _, d := range disks {
		m.mount(d)
	}
	return m
}

// mount makes the present medium of a disk visible to the process.
func (m *mounts) mount(d *disk) {
	files := d.files.Load()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.media[d] = vfs.WithErrors(files, func(op vfs.Op) error {
		isChange := op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !isProbe(op.Path)
		if t := m.trap.Load(); t != nil && isChange && t.counts(d, op) && t.left.Add(-1) == 0 {
			t.disk = d
			close(t.sprung)
			<-t.release
		}
		if m.hasEnded() {
			return nil
		}
		if err := d.inject(files, op); !m.hasEnded() {
			return err
		}
		return nil
	})
}

func (m *mounts) hasEnded() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.grave != nil
}

// end gives each disk the state that a crash leaves. The process keeps the former media, which nobody else reads.
func (m *mounts) end(how vfs.Crash) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.grave = pebblevfs.NewMem()
	for d := range m.media {
		d.insert(d.files.Load().Clone(how))
	}
}

// find returns the disk that holds a path, and the path on that disk. The disk is nil for a real file.
func (m *mounts) find(name string) (vfs.FS, *disk, string) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for d, files := range m.media {
		rest, ok := strings.CutPrefix(name, d.dir)
		if !ok || rest != "" && rest[0] != '/' {
			continue
		}
		if d != m.system || strings.HasPrefix(rest, "/"+keeper.Dir) || isProbe(rest) || rest == "/LOCK" {
			return files, d, path.Join("/", rest)
		}
	}
	if m.grave != nil {
		return m.grave, nil, name
	}
	return m.FS, nil, name
}

func (m *mounts) Create(name string, c pebblevfs.DiskWriteCategory) (vfs.File, error) {
	fs, _, name := m.find(name)
	return fs.Create(name, c)
}

func (m *mounts) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	fs, _, name := m.find(name)
	return fs.Open(name, o...)
}

func (m *mounts) OpenReadWrite(name string, c pebblevfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	fs, _, name := m.find(name)
	return fs.OpenReadWrite(name, c, o...)
}

func (m *mounts) OpenDir(name string) (vfs.File, error) {
	if name == m.system.dir { // An fsync of the node's directory must make the keeper's subdirectory durable.
		fs, _, _ := m.find(path.Join(name, keeper.Dir))
		return fs.OpenDir("/")
	}
	fs, _, name := m.find(name)
	return fs.OpenDir(name)
}

func (m *mounts) Link(old, name string) error {
	_, _, old = m.find(old)
	fs, _, name := m.find(name)
	return fs.Link(old, name)
}

func (m *mounts) Rename(old, name string) error {
	_, _, old = m.find(old)
	fs, _, name := m.find(name)
	return fs.Rename(old, name)
}

func (m *mounts) ReuseForWrite(old, name string, c pebblevfs.DiskWriteCategory) (vfs.File, error) {
	_, _, old = m.find(old)
	fs, _, name := m.find(name)
	return fs.ReuseForWrite(old, name, c)
}

func (m *mounts) Remove(name string) error {
	fs, _, name := m.find(name)
	return fs.Remove(name)
}

func (m *mounts) RemoveAll(name string) error {
	fs, _, name := m.find(name)
	return fs.RemoveAll(name)
}

func (m *mounts) MkdirAll(name string, perm os.FileMode) error {
	fs, _, name := m.find(name)
	return fs.MkdirAll(name, perm)
}

func (m *mounts) Lock(name string) (io.Closer, error) {
	fs, _, name := m.find(name)
	return fs.Lock(name)
}

func (m *mounts) List(name string) ([]string, error) {
	fs, _, name := m.find(name)
	return fs.List(name)
}

func (m *mounts) Stat(name string) (pebblevfs.FileInfo, error) {
	fs, d, name := m.find(name)
	info, err := fs.Stat(name)
	if err != nil {
		return nil, err
	}
	if d == nil {
		d = m.system
	}
	return deviceInfo{info, d.device}, nil
}

func (m *mounts) GetDiskUsage(name string) (pebblevfs.DiskUsage, error) {
	fs, d, name := m.find(name)
	if d == nil {
		d = m.system
	}
	_, err := fs.Stat(name)
	return d.usage(), err
}

func (m *mounts) Unwrap() vfs.FS { return nil }

type deviceInfo struct {
	pebblevfs.FileInfo
	device uint32
}

// DeviceID builds the ID with an unsafe conversion, because Pebble has no constructor for the type.
func (i deviceInfo) DeviceID() pebblevfs.DeviceID {
	numbers := [unsafe.Sizeof(pebblevfs.DeviceID{}) / 4]uint32{1, i.device}
	return *(*pebblevfs.DeviceID)(unsafe.Pointer(&numbers))
}
