package fusefs

import (
	"crypto/rand"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
)

// maxProbes limits the lookups of one refresh. The kernel discards a response that races with a local change.
const maxProbes = 4

// probePrefix starts the names that probeSize looks up. Each inode has one such name, so the names do not pile up
// in the kernel.
var probePrefix = rand.Text()

// probeTable counts the running calls of probeSize and connect for each inode. The zero value is empty.
type probeTable struct {
	mu      sync.Mutex
	running map[mount.Ino]int
}

func probeName(ino mount.Ino) string { return probePrefix + strconv.FormatUint(uint64(ino), 10) }

func (t *probeTable) add(ino mount.Ino) (name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running == nil {
		t.running = map[mount.Ino]int{}
	}
	t.running[ino]++
	return probeName(ino)
}

func (t *probeTable) remove(ino mount.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running[ino]--; t.running[ino] == 0 {
		delete(t.running, ino)
	}
}

// find returns the inode that is being probed under a name.
func (t *probeTable) find(name string) (mount.Ino, bool) {
	if !strings.HasPrefix(name, probePrefix) {
		return 0, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for ino := range t.running {
		if probeName(ino) == name {
			return ino, true
		}
	}
	return 0, false
}

// sizeState compares the kernel's size of a file with the attributes, if another mount has changed the file. The
// kernel's size counts as doubtful if it differs from the attributes. It also counts as doubtful if the file is open,
// because the kernel may then have discarded a response.
func (t *nodeTable) sizeState(a *mount.Attr) (wrong, doubtful bool) {
	t.update(a.Ino, func(n *node) {
		if n.sized != fold(a.Stamp) {
			wrong, doubtful = n.size != a.Size, n.size != a.Size || t.files[a.Ino] != nil
		}
	})
	return wrong, doubtful
}

// sizeOf returns the file size that the kernel received most recently.
func (t *nodeTable) sizeOf(ino mount.Ino) (size int64) {
	t.update(ino, func(n *node) { size = n.size })
	return size
}

// extended records that the kernel's size of a file is at least the end argument.
func (t *nodeTable) extended(ino mount.Ino, end int64) {
	t.update(ino, func(n *node) { n.size = max(n.size, end) })
}

// refreshSize replaces the kernel's size of a file that another mount has changed. Expiring the attributes is not
// enough, because mmap, sendfile, splice, copy_file_range and appends use the size without checking its age.
func (r *request) refreshSize(h *mount.Handle, a *mount.Attr) {
	fs, ino, size := r.fs, a.Ino, a.Size
	if _, doubtful := fs.nodes.sizeState(a); doubtful {
		probed, done := false, make(chan struct{})
		go func() {
			defer close(done)
			probed = fs.probeSize(ino, size)
		}()
		err := r.wait(func(cancel <-chan struct{}) error {
			if err := await(done, cancel); err != nil || probed || size == 0 {
				return err
			}
			// A size that stays too large does not affect reads, because a short read lowers it.
			last := make([]byte, 1)
			n, err := fs.volume.NewReader(h).ReadAt(&fuse.Context{Cancel: cancel}, last, size-1)
			if n == 1 {
				fs.grow(ino, size, last[0])
				fs.dropPages(ino, size-1, 1) // A local write may have changed the byte.
			}
			return err
		})
		if err != nil {
			fs.logger.Warn("could not update a file's size in the kernel", "inode", uint64(ino), "error", err)
			return
		}
	}
	fs.nodes.update(ino, func(n *node) { n.sized = fold(a.Stamp) })
}

// grow raises the kernel's size of a file by storing the file's last byte in the page cache. Drop outdated pages
// first, because the page at the old end is padded with zeros.
func (fs *fileSystem) grow(ino mount.Ino, size int64, last byte) {
	if status := fs.server.InodeNotifyStoreCache(uint64(ino), size-1, []byte{last}); !status.Ok() {
		fs.logger.Warn("could not update a file's size in the kernel", "inode", uint64(ino), "error", status)
	}
	fs.nodes.extended(ino, size)
}

// probeSize makes the kernel fetch a file's size. No notification can set the size, so the mount looks the file up
// itself, under a secret name that exists only during this call. A request that waits for probeSize must hold no
// inode lock in the kernel. The result is false if the mount point is out of reach, as after a lazy unmount.
func (fs *fileSystem) probeSize(ino mount.Ino, size int64) bool {
	name := fs.probes.add(ino)
	defer fs.probes.remove(ino)
	for range maxProbes {
		var st unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, filepath.Join(fs.dir, name), unix.AT_STATX_DONT_SYNC, unix.STATX_SIZE, &st) != nil {
			return false
		}
		if int64(st.Size) == size {
			break
		}
	}
	return true
}

// probe responds to the lookup that probeSize or connect has caused.
func (r *request) probe(ino mount.Ino, out *fuse.EntryOut) error {
	r.ino, r.admitted = ino, true
	if ino.IsDir() {
		// The kernel keeps only one name for a directory, so the secret name replaces any other.
		r.fs.nodes.update(ino, func(n *node) { n.link = link{} })
		return r.namelessEntry(ino, out)
	}
	a, err := r.getAttr()
	if err == nil {
		r.fs.nodes.update(ino, func(n *node) { n.lookups++; out.NodeId = uint64(ino) })
		out.Generation = r.fs.generation(0, ino)
		out.SetAttrTimeout(r.fs.nodes.sending(&a))
		r.fs.fillAttr(&out.Attr, &a)
	}
	return err
}
