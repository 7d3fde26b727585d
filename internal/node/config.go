package node

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Config is one node. The zero values are noted; New validates the rest.
type Config struct {
	Cluster   string         // name of the cluster; required
	Dir       string         // identity, layout, and backends that have no directory of their own; required
	Name      string         // which node of the layout this is; needed at the first start only
	Layout    *layout.Layout // given at the first start, or to replace the kept one by a newer; nil = the kept one
	Role      foci.Role      // RoleData or RoleClient
	Addresses []route.Bind   // at least one; none = those that the layout gives the node
	Seeds     []route.Remote // besides the nodes of the layout
	Backends  []Backend      // none = those that the layout gives the node, in Dir

	// Auth is the credential of this node, and what it demands of peers; nil: none,
	// which New refuses for addresses that are not loopback, unless Insecure.
	Auth     *auth.Credentials
	Insecure bool

	// Multicast is the group and port by which nodes find each other; it needs a
	// cluster key in Auth. Zero: none.
	Multicast netip.AddrPort

	Stall    time.Duration // a request of this node without an answer for this long is resent; 0 = 2 s
	Resends  int           // maximum of resends; 0 = 5, < 0 = none
	Deadline time.Duration // of one repair; 0 = 30 s

	// HungAfter is how long an I/O call may be in flight on a disk that shows no progress, before
	// the disk is taken out of service. Zero means 10 s.
	HungAfter time.Duration

	ScrubEvery time.Duration // between the beginnings of two scrubs of all that is stored; 0 = 14 days, < 0 = only when asked for
	ScrubRate  int64         // bytes a second that the scrub of a backend reads, at most; 0 = 5 % of the rate measured at its start

	CompareEvery time.Duration // between two comparisons with the replicas of other groups; 0 = 1 min, < 0 = only when asked for
	FillRate     int64         // bytes a second that a backend brings from others while it takes over a range, at most; 0 = it works for an eighth of the time

	UploadAge time.Duration // an object may name an upload until then, and later its chunks are freed if none does; 0 = 7 days, < 0 = never

	HistoryVersions int           // earlier versions of each object that are kept
	HistoryAge      time.Duration // what was replaced is kept for so long; 0 = 1 min, < 0 = not at all
	NoCompaction    bool          // segments are compacted only when that is asked for
	CompactGarbage  int           // percent of a segment that must be garbage; 0 = 40
	SegmentBytes    int64         // a file of the log is closed beyond this size; 0 = 256 MiB
	CompactRate     int64         // bytes a second that the compaction of a backend copies, at most; 0 = 32 MiB

	Links   mesh.LinkMode                     // what the loss of one channel means for its siblings
	Eager   bool                              // keep all channels of a link open, instead of opening them on first use
	Return  time.Duration                     // a route table that failed must be healthy for so long before classes return to it; 0 = 10 s
	Classes [foci.NumClasses]mesh.ClassConfig // settings of each class

	Channels [foci.NumClasses]int // per link and class; 0 = 1, 1, 6, 3, 2
	FS       vfs.FS               // nil = the system's
	Now      func() int64         // wall clock, nanoseconds since 1970; nil = the system's
	Grace    time.Duration        // that Close waits for requests being served; 0 = 1 s
	// KeepersNow has the keepers of a new cluster begin at once, for they can do so only while all
	// of them are up. Else they wait ten seconds, or for the first change of the layout: most
	// clusters of tests need none.
	KeepersNow bool

	Logger *slog.Logger // nil = silent
	Events *event.Ring  // those of Logger; nil = New keeps them
}

// Backend is one directory of a node.
type Backend struct {
	Dir   string
	Group foci.Group // 0 = that of the first backend of this node in the layout that has no directory yet
}

func (c *Config) validate() error {
	switch {
	case c.Cluster == "":
		return foci.Errorf(foci.Invalid, "node: no cluster name")
	case c.Dir == "":
		return foci.Errorf(foci.Invalid, "node: no directory")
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
