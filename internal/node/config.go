package node

import (
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
	"github.com/foci-store/foci/internal/transport/network"
)

// Config configures a node. Each field's comment gives the meaning of its zero value. New validates
// the configuration.
type Config struct {
	// Cluster is the name of the cluster. It is required.
	Cluster string
	// Dir holds the node's identity, its layout, and any backends that have no directory of their own.
	// It is required.
	Dir string
	// Name is the node's name in the layout. It is needed only at the first start.
	Name string
	// Place is the machine and the zone that the node reports. A node without a machine counts as a separate machine.
	Place layout.Place
	// GroupFixedBy names a setting that prevents a restart in another group. Empty means that there is no such setting.
	GroupFixedBy string
	// Layout is the initial layout, or a newer replacement for the stored layout. Nil means the stored
	// layout.
	Layout *layout.Layout
	// Role is RoleData or RoleClient.
	Role foci.Role
	// Addresses are the addresses to listen on. Empty means the node's addresses in the layout.
	Addresses []route.Bind
	// Seeds are peers to contact in addition to the nodes of the layout.
	Seeds []route.Remote
	// Backends are the backend directories. Empty means that the layout's backends for this node are
	// placed in Dir.
	Backends []Backend
	// Disks holds the decisions that were made about each disk at startup, if the node has a list of disks. The node
	// obeys the entries that withhold or create a disk, and looks up the other disks in its identity file.
	Disks map[foci.BackendID]startup.Use
	// Guard decides where the node may create a disk. Its field HasList comes from the node's identity.
	Guard diskhealth.Guard
	// ForeignNode is [mesh.Config.ForeignNode].
	ForeignNode func(net.Addr)
	// LostDisks lists the disks that an operator has confirmed as gone for good. They do not count towards the majority
	// of disks that must store each layout.
	LostDisks []foci.BackendID
	// IndexDir is a directory, usually on an SSD, for the indexes of the backends that have no IndexDir of their own.
	// Empty means that each index is in its backend's directory.
	IndexDir string
	// SlowOpenWait is how long the node waits for a backend that rebuilds or copies its index, before the node serves
	// without that backend. Zero means 5 s.
	SlowOpenWait time.Duration

	// Auth holds this node's credential and its requirements for peers. Nil disables authentication,
	// which New allows only on loopback addresses unless Insecure is set.
	Auth     *auth.Credentials
	Insecure bool
	// MasterKeyFile is the path of the file with the master keys for encryption at rest. The node reloads the
	// file when it changes. Empty means that the node uses MasterKeys.
	MasterKeyFile string
	// MasterKeys holds the master keys of a node that has no MasterKeyFile. Nil means no keys.
	MasterKeys *keyring.Masters
	// RestoredKeyFile is the path of an optional second file of master keys, which count as older generations. A restore
	// creates the file while the node runs. The file may be in Dir, so set the path only if no backend is in Dir.
	RestoredKeyFile string

	// Expiries supplies further data for the node's reports. Nil means that the process has no listeners and runs no
	// jobs.
	Expiries ExpirySource

	// Multicast is the multicast group and port for node discovery, which needs a cluster key in Auth.
	// Zero disables multicast.
	Multicast netip.AddrPort

	// Stall is how long the node waits for a response before it resends a request. Zero means 2 s.
	Stall time.Duration
	// Resends is the maximum number of resends. Zero means 5; negative means none.
	Resends int
	// Deadline is the timeout of one repair. Zero means 30 s.
	Deadline time.Duration
	// Forward selects whether the node's S3 gateway sends a payload once, to a replica that forwards it.
	Forward foci.Forwarding

	// HungAfter is how long an I/O call may be in flight on a disk that shows no progress, before
	// the disk is taken out of service. Zero means 10 s.
	HungAfter time.Duration

	// ScrubEvery is the interval between the starts of two full scrubs. Zero means 14 days; negative
	// means only on request.
	ScrubEvery time.Duration
	// ScrubRate limits the bytes per second that a backend's scrub reads. Zero means no limit.
	ScrubRate int64

	// CompareEvery is the interval between anti-entropy rounds. Zero means 1 min; negative means only
	// on request.
	CompareEvery time.Duration
	// FillRate limits the bytes per second that a backend copies while it takes over a token range.
	// Zero means no limit.
	FillRate int64

	// UploadAge is the time within which an upload must be completed. After that, its chunks are freed
	// unless an object references them. Zero means 7 days; negative means never.
	UploadAge time.Duration

	// HistoryVersions is the number of earlier versions to keep for each object.
	HistoryVersions int
	// HistoryAge is how long replaced content is kept. Zero means 1 min; negative means not at all.
	HistoryAge time.Duration
	// NoCompaction restricts compaction to explicit requests.
	NoCompaction bool
	// CompactGarbage is the percentage of garbage at which a segment is compacted. Zero means 40.
	CompactGarbage int
	// SegmentBytes is the size beyond which a log segment is closed. Zero means 256 MiB.
	SegmentBytes int64
	// CompactRate limits the bytes per second that a backend's compaction copies. Zero means no limit.
	CompactRate int64

	// Links sets how the loss of one channel affects the other channels of its link.
	Links mesh.LinkMode
	// Eager keeps all channels of a link open, instead of opening them on first use.
	Eager bool
	// Limits caps the resources that the node's peers may use.
	Limits mesh.Limits
	// Return is how long a failed route table must be healthy before classes use it again. Zero means
	// 10 s.
	Return time.Duration
	// Classes holds the settings of each class.
	Classes [foci.NumClasses]mesh.ClassConfig

	// Channels is the number of channels per link for each class. Zero means the class's default: 1, 1,
	// 6, 3 and 2, in class order.
	Channels [foci.NumClasses]int
	// FS is the file system. Nil means the operating system's.
	FS vfs.FS
	// Network opens the node's connections and listeners. Nil means the operating system's network.
	Network network.Network
	// Now returns the wall clock in Unix nanoseconds. Nil means the system clock.
	Now func() int64
	// Grace is how long Close waits for requests in progress. Zero means 1 s.
	Grace time.Duration

	// Logger receives the node's log. Nil discards it.
	Logger *slog.Logger
	// Audit records administrative changes and denied requests. Nil discards them. The caller closes
	// it after the node.
	Audit *audit.Log
	// Events holds the recent events of Logger. If it is nil, New creates a ring and attaches it.
	Events *event.Ring
}

// Backend is one directory of a node.
type Backend struct {
	Dir   string
	Group foci.Group // Zero means the group of this node's first backend in the layout that has no directory yet.
	// IndexDir replaces [Config.IndexDir] for this backend. If it equals Dir, the index stays in Dir.
	IndexDir string
}

func (c *Config) validate() error {
	switch {
	case c.Cluster == "":
		return foci.Errorf(foci.Invalid, "node: no cluster name is configured")
	case c.Dir == "":
		return foci.Errorf(foci.Invalid, "node: no directory is configured")
	case c.Role != foci.RoleData && c.Role != foci.RoleClient:
		return foci.Errorf(foci.Invalid, "node: role %v: want data or client", c.Role)
	}
	if c.Deadline <= 0 {
		c.Deadline = 30 * time.Second // a log may be long and its payloads large
	}
	if c.FS == nil {
		c.FS = vfs.OS()
	}
	if c.Now == nil {
		c.Now = func() int64 { return time.Now().UnixNano() }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Events == nil {
		c.Events = new(event.Ring)
		c.Logger = slog.New(c.Events.Keep(c.Logger.Handler(), nil))
	}
	return nil
}
