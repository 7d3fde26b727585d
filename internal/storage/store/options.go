package store

import (
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Options configures a backend. Each field documents the meaning of its zero value.
type Options struct {
	FS      vfs.FS         // nil: the operating system's file system
	Dir     string         // the backend's directory; created if it is missing
	Cluster string         // name of the cluster; Open rejects a directory of another cluster
	ID      foci.BackendID // zero: the one stored in the directory, or a new one
	Now     func() int64   // the node's clock, nanoseconds since 1970; nil: time.Now

	SegmentBytes    int64 // a segment is closed beyond this size; 0: 256 MiB; at most 1 GiB
	MaxBatchRecords int   // records committed by one fsync; 0: 1024
	MaxBatchBytes   int64 // bytes committed by one fsync; 0: 17 MiB
	MaxQueueRecords int   // records waiting for fsync before Put returns Busy; 0: 8192
	MaxQueueBytes   int64 // bytes waiting for fsync before Put returns Busy; 0: 64 MiB
	MaxHints        int   // stored hints before hints.Store.Add returns TooLarge; 0: 1,048,576
	ReserveBytes    int64 // free space that writes leave on the disk; 0: 64 MiB; negative: none
	CacheBytes      int64 // the index's block cache; 0: 16 MiB
	MemTableBytes   int64 // size of the index's memtable, kept small because searches in it miss the CPU cache; 0: 4 MiB

	ScrubEvery time.Duration // time between the starts of full scrubs; 0: 14 days; negative: only on request
	ScrubRate  int64         // maximum bytes per second that a scrub reads; 0: no limit
	// MaySleep, if not nil, reports whether the disk may spin down between two scrubs. It must not block.
	MaySleep func() bool

	NoCompaction   bool // segments are compacted only on request
	CompactGarbage int  // percent of a segment that must be garbage for it to be compacted; 0: 40, see TestWriteAmplification
	// CompactRate limits the bytes per second that compaction copies, except while the disk is nearly full. Zero or a
	// negative value means no limit.
	CompactRate     int64
	HistoryVersions int           // number of earlier puts or removes to keep per object, with their appends; at most 1024
	HistoryAge      time.Duration // how long replaced versions are kept, so that readers can finish; 0: 1 minute; negative: not at all

	// Devices holds the schedulers that the backend shares with other backends. If it is nil, the backend has its own.
	Devices *pace.Devices
	// Disk holds the space and the memory that the backend shares with other backends. If it is nil, the backend has its own.
	Disk *Disk

	Buckets func() Buckets // returns the per-bucket settings; nil: defaults for all buckets

	Keys atrest.Keys // Keys provides the keys for encryption at rest. If it is nil, records that need a key are refused.

	// Changed, if not nil, is called when a transaction becomes visible, before its sender gets
	// a response. It must not block.
	Changed func(foci.ID, foci.Version)

	// Damaged, if not nil, is called when the backend has found damage that needs a repair. It must not block.
	Damaged func()
	// WrongBytes, if not nil, is called whenever a read finds that the disk has changed a segment's bytes. It must not block.
	WrongBytes func(segment uint64)

	// Origin applies if Open has to create the backend, or to give it a new disk generation.
	Origin datadir.Origin

	// HoldManifests, if not nil, reports whether compaction must keep each expired manifest record of a large object
	// until [Garbage.Release]. It must not block.
	HoldManifests func() bool

	// WritesSummaries makes the backend write the summaries of its sealed segments.
	WritesSummaries bool

	// AcceptsGaps lets the backend open although it cannot identify some records of its log. The caller must then keep the
	// backend out of quorums while [datadir.Dir.IsIncomplete] is true.
	AcceptsGaps bool

	// Index says where the index belongs.
	Index IndexPlace
	// Progress, if not nil, receives the progress of the slow steps of Open. It must not block.
	Progress func(step OpenStep, done, total int64)
	// Cancel is a channel that may be nil. Closing the channel makes the slow steps of Open fail with Closed. The next
	// Open resumes a canceled replay.
	Cancel <-chan struct{}

	Logger *slog.Logger // nil: slog.Default

	historyLimitSet bool // HistoryVersions or HistoryAge was given; see [datadir.Dir.KeepsHistory]

	scrubDelay    time.Duration // delay before scrubbing resumes after startup; 0: see scrubber.DelayFor
	scrubSuspects int           // records that one extra index scan of a scrub checks; 0: [scrubber.DefaultSuspects]
	spaceRetry    time.Duration // retry interval of index writes on a full disk; 0: 100 ms
	backfillRetry time.Duration // delay after an error of the backfill; 0: [backfillRetry]
	omitsDetails  bool          // the index gets no detail rows, as in releases before 0.6.0
}

const (
	mib             = 1 << 20
	minSegmentBytes = 4 << 10
)

// defaultBatchBytes is the size of four chunks, with a margin for their headers and for small records. A sender has at
// most eight chunks in flight to a backend, so one batch is written while the next batch arrives.
const defaultBatchBytes = 4*foci.MaxPayload + mib

func (o *Options) fill() error {
	if o.Dir == "" || o.Cluster == "" {
		return foci.Errorf(foci.Invalid, "backend: a directory and a cluster name are required")
	}
	o.fillDependencies()
	for _, d := range []struct {
		name           string
		value          *int64
		std, low, high int64
	}{
		{"SegmentBytes", &o.SegmentBytes, 256 * mib, minSegmentBytes, segment.MaxSize},
		{"MaxBatchBytes", &o.MaxBatchBytes, defaultBatchBytes, 1, 256 * mib},
		{"MaxQueueBytes", &o.MaxQueueBytes, 64 * mib, segment.MaxRecordBytes, 1 << 40},
		{"CacheBytes", &o.CacheBytes, 16 * mib, 64 << 10, 1 << 40},
		{"MemTableBytes", &o.MemTableBytes, 4 * mib, 4 << 10, 1 << 30},
	} {
		if *d.value == 0 {
			*d.value = d.std
		}
		if *d.value < d.low || *d.value > d.high {
			return foci.Errorf(foci.Invalid, "backend: %s is %d, want %d to %d", d.name, *d.value, d.low, d.high)
		}
	}
	if o.ScrubRate < 0 || o.ScrubRate > 1<<40 {
		return foci.Errorf(foci.Invalid, "backend: ScrubRate is %d, want 0 to %d bytes a second", o.ScrubRate, 1<<40)
	}
	if o.spaceRetry == 0 {
		o.spaceRetry = 100 * time.Millisecond
	}
	if o.ReserveBytes == 0 {
		o.ReserveBytes = defaultReserve
	}
	if o.MaxBatchRecords == 0 {
		o.MaxBatchRecords = 1024
	}
	if o.MaxQueueRecords == 0 {
		o.MaxQueueRecords = 8192
	}
	if o.MaxHints == 0 {
		o.MaxHints = 1 << 20
	}
	if o.MaxBatchRecords < 1 || o.MaxQueueRecords < 1 || o.MaxHints < 1 {
		return foci.Errorf(foci.Invalid, "backend: MaxBatchRecords, MaxQueueRecords and MaxHints must be positive")
	}
	return o.fillCompaction()
}

// fillDependencies replaces a nil file system, function or logger with its default.
func (o *Options) fillDependencies() {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Disk == nil {
		o.Disk = NewDisk()
	}
	if o.Now == nil {
		o.Now = func() int64 { return time.Now().UnixNano() }
	}
	if o.Buckets == nil {
		o.Buckets = func() Buckets { return defaultBuckets{} }
	}
	if o.Damaged == nil {
		o.Damaged = func() {}
	}
	if o.Progress == nil {
		o.Progress = func(OpenStep, int64, int64) {}
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
}

// device returns the scheduler of the directory's device. The directory must exist.
func (o *Options) device() *pace.Device {
	id, err := vfs.DiskID(o.FS, o.Dir)
	if o.Devices == nil || err != nil { // An unknown device gets its own scheduler.
		return pace.NewDevice()
	}
	return o.Devices.Get(id)
}

func (o *Options) fillCompaction() error {
	if o.CompactGarbage == 0 {
		o.CompactGarbage = 40
	}
	o.historyLimitSet = o.HistoryVersions != 0 || o.HistoryAge != 0
	if o.HistoryAge == 0 {
		o.HistoryAge = compaction.DefaultAge
	}
	if o.CompactGarbage < 1 || o.CompactGarbage > 99 || o.HistoryVersions < 0 || o.HistoryVersions > compaction.MaxVersions {
		return foci.Errorf(foci.Invalid, "backend: CompactGarbage is %d, want 1 to 99; HistoryVersions is %d, want 0 to %d",
			o.CompactGarbage, o.HistoryVersions, compaction.MaxVersions)
	}
	return nil
}
