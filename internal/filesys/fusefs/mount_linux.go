package fusefs

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/calltrace"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// maxRequest is the size of the largest read or write request, in bytes.
	maxRequest = 1 << 20
	// maxBackground limits the kernel's concurrent read-ahead, write-back and release requests.
	maxBackground = 64
)

// Options configures a mount.
type Options struct {
	Name       string // Name is shown as the source of the mount.
	ReadOnly   bool   // ReadOnly refuses changes. A read-only volume implies it.
	AllowOther bool   // AllowOther lets all users access the mount, and not only the user who mounted it.
	Debug      bool   // Debug logs every request and response.
	// Extra lists further mount options, such as "noexec". The defaults are "nosuid" and "nodev".
	Extra  []string
	Logger *slog.Logger       // Logger may be nil.
	Calls  *calltrace.Tracker // Calls tracks the requests in progress. It may be nil.
	// BeforeServing, if not nil, runs after the kernel has created the mount. It must not access the mount.
	BeforeServing func()
	// Observe is called after each request, from many goroutines. It may be nil.
	Observe func(op string, d time.Duration, errno syscall.Errno)
}

// fileSystem implements the FUSE requests.
type fileSystem struct {
	fuse.RawFileSystem // RawFileSystem responds to the remaining requests with ENOSYS.

	volume   *volume.Volume
	server   *fuse.Server
	dir      string // dir is the absolute path of the mount point.
	readOnly bool
	logger   *slog.Logger
	calls    *calltrace.Tracker
	observe  func(op string, d time.Duration, errno syscall.Errno)

	nodes   *nodeTable
	handles handleTable
	retries retryTable
	probes  probeTable
	hints   hintTable
	seed    uint64 // seed is the result of generationSeed.

	capabilities  uint64      // capabilities holds the FUSE capabilities that the kernel offers.
	upgradeHinted atomic.Bool // upgradeHinted reports that the mount has logged why it refuses ACLs.
}

// Mount mounts v at dir with the type fuse.foci, and returns when the mount serves requests. To end the
// mount, call the server's Unmount and Wait methods, and then close the volume.
func Mount(v *volume.Volume, dir string, o Options) (*Mounted, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.ReadOnly = o.ReadOnly || v.ReadOnly()
	fs := &fileSystem{
		RawFileSystem: fuse.NewDefaultRawFileSystem(),
		volume:        v, readOnly: o.ReadOnly, logger: o.Logger, calls: o.Calls, observe: o.Observe, nodes: newNodeTable(),
		hints: hintTable{searching: make(chan struct{}, 1)}, seed: generationSeed(v),
	}
	var err error
	if fs.dir, err = filepath.Abs(dir); err != nil {
		return nil, fmt.Errorf("mount %s: %w", dir, err)
	}
	server, err := fuse.NewServer(&router{fs, newSnapshotFS(fs, o.Extra)}, dir, mountOptions(o, v.IsSnapshot()))
	if err != nil {
		return nil, fmt.Errorf("mount %s: %w", dir, err)
	}
	if o.BeforeServing != nil {
		o.BeforeServing()
	}
	go server.Serve()
	// WaitMount opens a file in the root directory, which the caller may have no permission to search.
	if err := server.WaitMount(); err != nil && !errors.Is(err, syscall.EACCES) {
		return nil, errors.Join(fmt.Errorf("mount %s: %w", dir, err), server.Unmount())
	}
	if err := raiseReadAhead(dir); err != nil {
		o.Logger.Debug("the kernel keeps its default read-ahead", "error", err)
	}
	return &Mounted{server, fs}, nil
}

// mountFlags maps mount options to mount(2) flags. It has only the options that go-fuse does not translate itself.
var mountFlags = map[string]uintptr{
	"ro": unix.MS_RDONLY, "noatime": unix.MS_NOATIME, "nodiratime": unix.MS_NODIRATIME, "nosymfollow": unix.MS_NOSYMFOLLOW,
}

// mountOptions returns the options for go-fuse. No host changes a snapshot, so the kernel handles its locks alone.
func mountOptions(o Options, snapshot bool) *fuse.MountOptions {
	level := slog.LevelWarn
	if o.Debug {
		level = slog.LevelInfo
	}
	m := &fuse.MountOptions{
		Name: "foci", FsName: o.Name, AllowOther: o.AllowOther, Debug: o.Debug,
		Logger:   slog.NewLogLogger(o.Logger.Handler(), level),
		MaxWrite: maxRequest, MaxBackground: maxBackground, DisableSplice: true,
		EnableLocks: !snapshot, EnableSymlinkCaching: true,
		EnableAcl:         true, // A file system of format 1 can get ACLs while it is mounted.
		DirectMountStrict: os.Geteuid() == 0, DirectMountFlags: unix.MS_NOSUID | unix.MS_NODEV,
		// With KILLPRIV_V2, the kernel does not ask for security.capability before every write. With DONT_MASK, the
		// kernel leaves the umask to the mount, which ignores the umask in a directory with a default ACL. With
		// EXPORT_SUPPORT, the kernel looks up the handles of inodes that it has not cached.
		ExtraCapabilities: fuse.CAP_HANDLE_KILLPRIV_V2 | fuse.CAP_DIRECT_IO_ALLOW_MMAP | fuse.CAP_DONT_MASK | fuse.CAP_SETXATTR_EXT |
			fuse.CAP_EXPORT_SUPPORT,
		// AUTO_INVAL_DATA would drop a file's pages after each of this mount's own writes. The kernel still
		// drops them when another mount changes the size, so a growing file never shows zeros at its old end.
		DisabledCapabilities: fuse.CAP_AUTO_INVAL_DATA | fuse.CAP_PASSTHROUGH,
		// After a panic the mount's state is unknown. Other mounts recover from a crash, so do not continue.
		PanicHandler: func(cause any) fuse.Status { panic(cause) },
	}
	options := append([]string{"default_permissions", "noatime"}, o.Extra...)
	if o.ReadOnly {
		options = append(options, "ro")
	}
	for _, option := range options {
		if flag, ok := mountFlags[option]; ok && m.DirectMountStrict {
			m.DirectMountFlags |= flag
		} else {
			m.Options = append(m.Options, option)
		}
	}
	return m
}

// raiseReadAhead lets the kernel read maxRequest bytes at a time instead of 128 KiB. Only root may do so.
func raiseReadAhead(dir string) error {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, dir, unix.AT_STATX_DONT_SYNC, 0, &st); err != nil {
		return err
	}
	setting := fmt.Sprintf("/sys/class/bdi/%d:%d/read_ahead_kb", st.Dev_major, st.Dev_minor)
	return os.WriteFile(setting, []byte(strconv.Itoa(maxRequest>>10)), 0)
}

func (fs *fileSystem) String() string { return "foci" }

func (fs *fileSystem) Init(server *fuse.Server) {
	fs.server, fs.capabilities = server, server.KernelSettings().Flags64()
	if !fs.kernelOffers(fuse.CAP_POSIX_ACL) {
		fs.logger.Warn("the kernel cannot enforce ACLs, so only the owner and root can use a file that has an ACL")
	}
}
