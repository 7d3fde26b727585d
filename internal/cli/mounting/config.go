package mounting

import (
	"log/slog"
	"time"

	"github.com/foci-store/foci/internal/node/metrics"
)

// Config describes a mount.
type Config struct {
	Bucket     string
	Dir        string // Dir is the mount point, as [CheckMountPoint] returns it.
	ReadOnly   bool
	AllowOther bool
	// AttrTimeout is how long attributes and names are cached. Zero disables this caching.
	AttrTimeout time.Duration
	CacheBytes  int64
	MaxDirty    int64    // MaxDirty is zero for the default.
	SyncClose   bool     // SyncClose makes every close of a changed file wait for the flush.
	Kernel      []string // Kernel lists options from [KernelOptions]. A later option overrides an earlier one.
	Metrics     string   // Metrics is the address for metrics, or empty.
	Token       *metrics.Token
	Logger      *slog.Logger
}

// GuardName is the program name under which the main function must call [RunGuard].
const GuardName = "fuse-guard"

// KernelOptions lists the options that can be passed to the kernel.
var KernelOptions = []string{"suid", "nosuid", "dev", "nodev", "exec", "noexec"}

// Ready describes a mount that serves requests.
type Ready struct {
	Event      string `json:"event"` // Event is always "ready".
	Name       string `json:"name"`
	Dir        string `json:"dir"`
	PID        int    `json:"pid"`
	FileSystem bool   `json:"file_system"` // FileSystem is false for an ordinary bucket.
	ReadOnly   bool   `json:"read_only"`
	Metrics    string `json:"metrics,omitempty"` // Metrics is the address that serves metrics.
	Log        string `json:"log,omitempty"`     // Log is the path of the log file.
}

// UnmountOptions choose what [Unmount] does if programs still use the mount. By default it fails.
type UnmountOptions struct {
	// Force stops the mount process. The process stores all changes, and open files then fail. If the mount
	// does not respond, its connection is aborted.
	Force bool
	// Lazy removes the mount point and waits for nothing. The process stores the changes and exits when
	// the last file is closed.
	Lazy bool
}
