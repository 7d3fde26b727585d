package indexdir

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Config describes a backend and the place that its index should have.
type Config struct {
	FS      vfs.FS // FS holds Dir.
	Dir     string // Dir is the backend's directory, which the caller has locked.
	Backend foci.BackendID

	Device Device
	// Root is the directory in which the backend gets its external directory. Empty means that the index belongs in Dir.
	Root string
	// Avoid, if not nil, is a known failure of the Root directory. The index then moves to the backend's directory.
	Avoid error
	// Reserve is the least space that a device must keep free, or negative if there is no reserve.
	Reserve int64

	Progress func(done, total int64) // Progress receives the progress of a copy in bytes.
	Log      *slog.Logger
}

// mover holds the state of one call of [Open].
type mover struct {
	Config
	saved pointer   // saved is the content of [File].
	lock  io.Closer // lock is not nil while saved.Dir holds a valid index.
	index source    // index is the current index. It is zero if the index must be rebuilt.
	hung  []string  // hung lists the roots that did not respond.
}

// Open moves the index to the configured place. If the configured Root directory cannot be used, Open chooses the
// backend's directory and sets [Place.Problem]. The place holds no index if the former index was lost or outdated.
//
// Open fails with ReadOnly if the backend's directory cannot be written, and with Closed if it was canceled.
func Open(c Config) (*Place, error) {
	m := &mover{Config: c}
	exists, err := m.load()
	if err == nil && !exists && c.Root == "" {
		return new(Place), nil
	}
	var problem error
	if err == nil {
		problem, err = m.move()
	}
	if err != nil {
		m.unlock()
		if errors.Is(err, errCanceled) {
			return nil, errCanceled
		}
		return nil, &foci.Error{
			Kind: foci.ReadOnly, Op: "open backend", Where: c.Dir, Msg: "cannot record where the index is", Err: err,
			Fix: "check the disk and the directory's permissions",
		}
	}
	m.deleteFormer()
	if problem != nil {
		c.Log.Error("the index is not in its configured place", "index", cmp.Or(m.saved.Dir, c.Dir), "why", problem)
	}
	return &Place{Dir: m.saved.Dir, Problem: problem, lock: m.lock, reserve: c.Reserve}, nil
}

// move moves the index. If the index does not end up in the configured place, problem says why.
func (m *mover) move() (problem, err error) {
	if err := m.findIndex(); err != nil {
		return nil, err
	}
	if m.Root != "" {
		if problem = m.Avoid; problem == nil {
			problem = m.noteHang(m.Root, m.useRoot())
		}
		if problem == nil || errors.Is(problem, errCanceled) {
			return nil, problem
		}
		problem = fmt.Errorf("%s cannot hold the index: %w", m.Root, problem)
	}
	err = m.useBackendDir()
	if m.lock != nil && (vfs.IsFull(err) || errors.Is(err, foci.ErrNoSpace)) {
		_ = m.restamp() // The old stamp stays valid if the device is full too.
		return errors.Join(problem, fmt.Errorf("the backend's disk has no room for the index: %w", err)), m.removeInBackendDir(indexName, copyName)
	}
	return problem, err
}

// copyName is an unfinished copy in the backend's directory.
const copyName = indexName + ".tmp"

// findIndex sets m.index, and deletes any other index in the backend's directory.
func (m *mover) findIndex() error {
	if m.saved.Dir == "" {
		m.index, _ = measure(m.FS, m.Dir) // An index that cannot be listed is not copied.
		return m.FS.RemoveAll(m.backendDir(copyName))
	}
	if err := m.removeInBackendDir(indexName, copyName); err != nil {
		return err
	}
	err := m.noteHang(m.Device.FS.PathDir(m.saved.Dir), m.attach())
	if err == nil || errors.Is(err, errCanceled) {
		return err
	}
	m.unlock()
	m.Log.Warn("index cannot be used, rebuilding it from the log", "dir", m.saved.Dir, "reason", err)
	return nil
}

// attach locks and validates the external index.
func (m *mover) attach() (err error) {
	d, dir := &m.Device, m.saved.Dir
	if m.lock, err = d.lock(dir); err != nil {
		return err
	}
	stamp, err := call(d, func() (string, error) { return readStamp(d.FS, dir) })
	if err != nil {
		return err
	}
	if stamp == "" || stamp != m.saved.Stamp && stamp != m.saved.Previous {
		return errors.New("the index and the backend's directory are from different runs, so one of them was restored from a copy")
	}
	if err := d.do(func() error { return vfs.MakeDirPrivate(d.FS, dir) }); err != nil {
		m.Log.Warn("other users of the machine may be able to read the index; give its directory the mode 700", "dir", dir, "err", err)
	}
	m.saved.Stamp, m.saved.Previous = stamp, ""
	m.index, err = call(d, func() (source, error) { return measure(d.FS, dir) })
	return err
}

func (m *mover) noteHang(root string, err error) error {
	if errors.Is(err, errHung) {
		m.hung = append(m.hung, root)
	}
	return err
}

func (m *mover) unlock() {
	if m.lock != nil {
		_ = m.Device.do(m.lock.Close)
		m.lock = nil
	}
}

// useRoot keeps the index in Root, or moves it there.
func (m *mover) useRoot() error {
	d, root, reserve := &m.Device, m.Root, m.Reserve
	if slices.Contains(m.hung, root) {
		return errHung
	}
	mount, err := call(d, func() (string, error) { return mountPoint(d.FS, root) })
	if err != nil {
		return err
	}
	isThere := m.lock != nil && d.FS.PathDir(m.saved.Dir) == root
	if !isThere && m.saved.Root == root && len(mount) < len(m.saved.Mount) { // The device is unmounted, so the index would fill the parent file system.
		return fmt.Errorf("no file system is mounted at %s", m.saved.Mount)
	}
	_ = d.sweep(root, func(dir string) bool { // The next start tries again.
		return ownerOf(d.FS.PathBase(dir)) == m.Backend && (m.lock == nil || dir != m.saved.Dir)
	})
	if !isThere {
		return m.moveToRoot(mount)
	}
	if err := d.do(func() error { return checkRoom(d.FS, root, 0, reserve, 1) }); err != nil {
		return err
	}
	m.saved.Mount = mount
	return m.restamp()
}

// restamp replaces the stamp in three steps. The stamps on the two devices match after every step. If the backend's
// disk is full, the old stamp stays. An error therefore means that the external device has failed.
func (m *mover) restamp() error {
	next := m.saved
	next.Stamp, next.Previous = rand.Text(), m.saved.Stamp
	if m.save(next) != nil {
		return nil
	}
	if err := m.Device.writeStamp(next.Dir, next.Stamp); err != nil {
		return err
	}
	next.Previous = ""
	_ = m.save(next)
	return nil
}

// moveToRoot copies the index into a new external directory.
func (m *mover) moveToRoot(mount string) (err error) {
	d, root, reserve, bytes := &m.Device, m.Root, m.Reserve, m.index.bytes
	next := m.saved.retired()
	next.Dir = d.FS.PathJoin(root, m.Backend.String()+".index-"+rand.Text()[:8])
	next.Stamp, next.Root, next.Mount = rand.Text(), root, mount
	dir := next.Dir
	err = d.do(func() error {
		if err := vfs.MkdirAll(d.FS, root); err != nil {
			return err
		}
		// Require twice the reserve, so that the index does not have to leave the device again at once.
		if err := checkRoom(d.FS, root, bytes, reserve, 2); err != nil {
			return err
		}
		return vfs.MkdirAll(d.FS, dir)
	})
	if err != nil {
		return err
	}
	lock, err := d.lock(dir)
	if err != nil {
		return err
	}
	if err = m.copyTo(m.index, d.FS, d.FS.PathJoin(dir, indexName)); err == nil {
		err = d.writeStamp(dir, next.Stamp)
	}
	if err == nil {
		err = m.save(next)
	}
	if err != nil {
		_ = d.do(lock.Close)
		_ = d.remove(dir)
		return err
	}
	m.unlock()
	m.lock = lock
	m.Log.Info("the index has a new place", "dir", dir, "copied_bytes", bytes)
	if err := m.removeInBackendDir(indexName); err != nil { // useBackendDir replaces the partly deleted index.
		m.index = source{}
		m.unlock()
		return err
	}
	return nil
}

// useBackendDir keeps the index in the backend's directory, or moves it there.
func (m *mover) useBackendDir() error {
	if m.saved.Dir != "" {
		if err := m.removeInBackendDir(indexName); err != nil {
			return err
		}
	}
	if m.lock != nil {
		if err := m.copyToBackendDir(); err != nil {
			return err
		}
	}
	m.unlock()
	if err := m.save(m.saved.retired()); err != nil {
		// Remove the file instead, which needs no space. A missing file also means that the index is in the backend's directory.
		former := m.saved.retired()
		err = m.removePointer()
		m.saved = former
		return err
	}
	return nil
}

func (m *mover) copyToBackendDir() error {
	if free, ok := vfs.Free(m.FS, m.Dir); ok && m.Reserve >= 0 && free < uint64(m.index.bytes+m.Reserve) {
		return foci.Cause(foci.ErrNoSpace)
	}
	if err := m.copyTo(m.index, m.FS, m.backendDir(copyName)); err != nil {
		return err
	}
	if err := m.FS.Rename(m.backendDir(copyName), m.backendDir(indexName)); err != nil {
		return err
	}
	m.Log.Info("the index has a new place", "dir", m.Dir, "copied_bytes", m.index.bytes)
	return vfs.SyncDir(m.FS, m.Dir)
}

// deleteFormer deletes the external directories that the index has left. The next start retries any failure.
func (m *mover) deleteFormer() {
	next := m.saved
	next.Former = slices.DeleteFunc(slices.Clone(next.Former), func(dir string) bool {
		root := m.Device.FS.PathDir(dir)
		return !slices.Contains(m.hung, root) && m.noteHang(root, m.Device.remove(dir)) == nil
	})
	switch {
	case m.Root == "" && next.Dir == "" && len(next.Former) == 0:
		_ = m.removePointer()
	case len(next.Former) < len(m.saved.Former):
		_ = m.save(next)
	}
}
