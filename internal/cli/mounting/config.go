package mounting

import (
	"cmp"
	"log/slog"
	"path"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node/metrics"
)

// Config describes a mount.
type Config struct {
	Bucket     string
	Subdir     string // Subdir is the directory of the file system to mount, or empty for the root.
	Snapshot   string // Snapshot is the name of the snapshot to mount, or empty. It requires ReadOnly.
	Dir        string // Dir is the mount point, as [CheckMountPoint] returns it.
	ReadOnly   bool
	AllowOther bool
	// AttrTimeout is how long attributes and names are cached. Zero disables this caching.
	AttrTimeout time.Duration
	MaxStale    time.Duration // MaxStale, if not 0, is how old any result may be. It requires ReadOnly, and replaces AttrTimeout.
	CacheBytes  int64
	DiskCache   diskcache.Options // DiskCache has an empty Dir if the mount has no disk cache.
	MaxDirty    int64             // MaxDirty is zero for the default.
	WriteBack   bool              // WriteBack lets closes and other calls return before their changes are durable.
	Kernel      []string          // Kernel lists options from [KernelOptions]. A later option overrides an earlier one.
	Metrics     string            // Metrics is the address for metrics, or empty.
	Token       *metrics.Token
	Logger      *slog.Logger
}

// Source returns the name of the mount in the mount table: NAME or NAME/PATH.
func (c *Config) Source() string { return path.Join(c.Bucket, c.Subdir) }

// ParseSource splits NAME or NAME/PATH, which may end with a slash.
func ParseSource(source string) (bucket, subdir string, err error) {
	bucket, subdir, _ = strings.Cut(strings.TrimSuffix(source, "/"), "/")
	return bucket, subdir, cmp.Or(foci.ValidateBucket(bucket), volume.CheckSubdir(subdir))
}

// GuardName is the program name under which the main function must call [RunGuard].
const GuardName = "fuse-guard"

// KernelOptions lists the options that can be passed to the kernel.
var KernelOptions = []string{"suid", "nosuid", "dev", "nodev", "exec", "noexec"}

// Ready describes a mount that serves requests.
type Ready struct {
	Event      string `json:"event"` // Event is always "ready".
	Name       string `json:"name"`
	Subdir     string `json:"subdir,omitempty"`
	Snapshot   string `json:"snapshot,omitempty"`
	Dir        string `json:"dir"`
	PID        int    `json:"pid"`
	FileSystem bool   `json:"file_system"` // FileSystem is false for an ordinary bucket.
	ReadOnly   bool   `json:"read_only"`
	Metrics    string `json:"metrics,omitempty"` // Metrics is the address that serves metrics.
	Log        string `json:"log,omitempty"`     // Log is the path of the log file.
}

// Warmed is the result of [Warm].
type Warmed struct {
	Files          int   `json:"files"`
	FetchedBytes   int64 `json:"fetched_bytes"`
	PresentBytes   int64 `json:"present_bytes"`   // PresentBytes were already in the cache.
	EncryptedBytes int64 `json:"encrypted_bytes"` // EncryptedBytes were left out.
	Unreadable     int   `json:"unreadable"`      // Unreadable counts the files and directories that could not be read.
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
