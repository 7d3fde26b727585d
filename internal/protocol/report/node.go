package report

import (
	"strconv"
	"time"

	"github.com/foci-store/foci"
)

// NodeReport is the state of a node, as the node reports it.
type NodeReport struct {
	ID          foci.NodeID      `json:"id"`
	Name        string           `json:"name,omitempty"`
	Incarnation foci.Incarnation `json:"incarnation"`
	Role        foci.Role        `json:"role"`
	Epoch       foci.Epoch       `json:"epoch"`
	Uptime      time.Duration    `json:"uptime_ns"`
	Processor   time.Duration    `json:"processor_ns,omitempty"`   // CPU time since the process started; 0: unknown
	Resident    uint64           `json:"resident_bytes,omitempty"` // resident memory of the process; 0: unknown
	OpenFiles   uint64           `json:"open_files,omitempty"`     // open files and sockets; 0: unknown
	MaxFiles    uint64           `json:"max_files,omitempty"`      // limit on open files; 0: unknown
	Protocols   Protocols        `json:"protocols"`
	Addrs       []string         `json:"addrs"`
	Backends    []BackendReport  `json:"backends"`
	Moves       []MoveReport     `json:"moves,omitempty"`           // range transfers to the node's backends
	Freed       uint64           `json:"freed,omitempty"`           // unreferenced chunks freed since the start; each chunk is counted by one node
	Destroyed   uint64           `json:"destroyed,omitempty"`       // tombstones purged since the start; each tombstone is counted by one node
	Build       string           `json:"build,omitempty"`           // version of the node's binary
	Certificate time.Time        `json:"certificate_ends,omitzero"` // expiry of the node's certificate; zero if it has none
	DenyError   string           `json:"deny_error,omitempty"`      // DenyError says why the deny file is not in force, or is empty.
	Served      []ServedClass    `json:"served,omitempty"`          // requests from peers that the process has served, by class
	NotVoting   string           `json:"not_voting,omitempty"`      // why the node is out of quorum (serves no version queries or writes); otherwise empty
	DirHung     string           `json:"dir_hung,omitempty"`        // DirHung says why the disk of the node's directory is hung, or is empty.
	ClockOff    time.Duration    `json:"clock_off_ns,omitempty"`    // the node's clock minus its peers' clocks; 0: no known skew

	// CertificateLifetime is the time from the issue of the node's certificate to its expiry.
	CertificateLifetime time.Duration `json:"certificate_lifetime_ns,omitempty"`

	// Expiries lists the other certificates that the node depends on.
	Expiries  []Expiry        `json:"expiries,omitempty"`
	Directory DirectoryReport `json:"directory,omitzero"`

	SealingKeys   [][]byte `json:"sealing_keys,omitempty"`    // SealingKeys has, for each cluster key, a public key that seals secrets.
	AuthFileError string   `json:"auth_file_error,omitempty"` // AuthFileError says why the cluster key or certificate file cannot be loaded, or is empty.

	MasterKeys   []KeyFingerprint `json:"master_keys,omitempty"`    // MasterKeys lists the node's master keys, in the order of its file.
	KeyError     string           `json:"key_error,omitempty"`      // KeyError names a master key that the node needs but does not have, or is empty.
	KeyFileError string           `json:"key_file_error,omitempty"` // KeyFileError says why the last reload of the master key file failed, or is empty.

	// RestartError says why the node would not start with the configuration that is on its disk, or is empty.
	RestartError string `json:"restart_error,omitempty"`
	// OldestSync is zero if the node compares no replicas by itself.
	OldestSync OldestSync `json:"oldest_sync,omitzero"`

	// DiskEpoch is set if the node has lost a layout that its disks have already used. It is the epoch of that layout.
	// NotVoting is set too.
	DiskEpoch foci.Epoch `json:"disk_epoch,omitempty"`
	// Unlinked lists the nodes of the layout to which the node has no direct link. It omits links that have only just failed.
	Unlinked []foci.NodeID `json:"unlinked,omitempty"`

	GroupWork []GroupWork `json:"group_work,omitempty"` // GroupWork is the progress of the node's backends in a change of groups.

	Coding CodingTotals `json:"coding,omitzero"` // Coding counts the node's work for buckets with erasure coding.

	Traffic TrafficTotals `json:"traffic,omitzero"` // Traffic counts the users' requests.

	HidingProxies []HidingProxy `json:"hiding_proxies,omitempty"` // HidingProxies has at most one entry for each listener.

	Machine string `json:"machine,omitempty"` // Machine names the computer that runs the node.
	Zone    string `json:"zone,omitempty"`    // Zone names the machine's rack or site, or is empty.
}

// HidingProxy is the last sender that has recently forwarded a request without a client address that the node trusts.
type HidingProxy struct {
	Section string `json:"section"` // Section names the listener's settings, and is "s3" or "console".
	Addr    string `json:"addr"`
}

// TrafficTotals counts a node's S3 requests and the transfers of its console since the node started. A request counts when it ends.
type TrafficTotals struct {
	Requests uint64 `json:"requests"`
	Failed   uint64 `json:"failed"`         // Failed counts the responses with a status of 500 or above.
	Received uint64 `json:"received_bytes"` // Received is the size of the requests' bodies.
	Sent     uint64 `json:"sent_bytes"`     // Sent is the size of the responses' bodies.
}

// CodingTotals counts a node's work for buckets with erasure coding since the node started.
type CodingTotals struct {
	Shrunk         uint64 `json:"shrunk"`          // Shrunk counts the full copies that were replaced by shards.
	Expanded       uint64 `json:"expanded"`        // Expanded counts the shards that were replaced by full copies.
	Rebuilt        uint64 `json:"rebuilt"`         // Rebuilt counts the missing shards that were rebuilt.
	Decoded        uint64 `json:"decoded"`         // Decoded counts the reads that the node served from the shards of other replicas.
	CodedWrites    uint64 `json:"coded_writes"`    // CodedWrites counts the chunks that the node wrote as shards.
	FallbackWrites uint64 `json:"fallback_writes"` // FallbackWrites counts the chunks that the node had to write as full copies.
}

// Protocols gives the number of the protocol that a process speaks. Min and Max are equal.
type Protocols struct {
	Min uint16 `json:"min"`
	Max uint16 `json:"max"`
}

// String returns the number.
func (p Protocols) String() string { return strconv.Itoa(int(p.Max)) }

// KeyFingerprint identifies one generation of a master key. It reveals nothing about the key.
type KeyFingerprint struct {
	Name        string `json:"name"`
	Fingerprint string `json:"fingerprint"`
}

// BackendReport is the state of one backend, as its node reports it.
type BackendReport struct {
	ID       foci.BackendID `json:"id"`
	Group    foci.Group     `json:"group"`
	Dir      string         `json:"dir"`
	Records  uint64         `json:"records"`        // transactions, of objects and chunks
	Objects  uint64         `json:"objects"`        // objects and chunks that have at least one transaction
	Bytes    uint64         `json:"bytes"`          // payload bytes of objects and chunks
	Segments int            `json:"segments"`       // files of the log
	Queued   int            `json:"queued"`         // records that wait for their fsync
	Hints    int            `json:"hints"`          // pending hints (hinted handoff): pairs of object and group
	Unhinted uint64         `json:"unhinted"`       // hints refused because there were too many, since the start
	ReadOnly string         `json:"read_only"`      // why the backend refuses writes; empty if it accepts them
	NotReady string         `json:"not_ready"`      // why the backend refuses requests; empty if it accepts them
	Hung     bool           `json:"hung,omitempty"` // the disk does not respond; NotReady has the details

	// Refusal is the structured form of the NotReady field. If that field is empty, it is the structured form of the
	// ReadOnly field.
	Refusal Refusal `json:"refusal,omitzero"`

	// DiskID is equal for the backends that automatic placement has put on one disk. Its value is the ID of one of
	// those backends.
	DiskID foci.BackendID `json:"disk_id,omitzero"`

	// ServiceTime is the disk's median time for one operation, without queueing. It is measured for each of the last
	// five minutes, and the lowest result is reported. BestServiceTime is the lowest value that the disk has sustained
	// for five minutes. Both are 0 for five minutes after a start.
	ServiceTime     time.Duration `json:"service_time_ns,omitempty"`
	BestServiceTime time.Duration `json:"best_service_time_ns,omitempty"`

	Damaged    uint64  `json:"damaged"`          // records found to be damaged
	Scrubbed   int64   `json:"scrubbed_unix_ns"` // when the last scrub of all records ended, in nanoseconds since 1970; 0 if no scrub has finished
	ScrubPart  float64 `json:"scrub_part"`       // progress of the running scrub, 0 to 1
	ScrubLate  bool    `json:"scrub_late"`       // the scrub has exceeded its period, or its rate limit is too low to finish in time
	IndexWrong string  `json:"index_wrong"`      // mismatch between index and log that a scrub found; otherwise empty
	LiveSum    string  `json:"live_sum"`         // digest sum of all objects except those of which only a tombstone remains; empty until computed
	AllSum     string  `json:"all_sum"`          // digest sum of all objects

	Free      uint64 `json:"free_bytes"`   // free disk space; 0: unknown or full
	LogBytes  uint64 `json:"log_bytes"`    // total size of all segments
	LiveBytes uint64 `json:"live_bytes"`   // current content within LogBytes; the rest is history and garbage
	Compacts  uint64 `json:"compacts"`     // number of the segment that is being compacted; 0: none
	Paused    string `json:"paused"`       // why compaction is slowed down; empty if it is not
	Copied    uint64 `json:"copied_bytes"` // bytes rewritten by compaction since the start
	Freed     uint64 `json:"freed_bytes"`  // bytes of segments that compaction removed since the start
	Dropped   uint64 `json:"dropped"`      // history records that compaction dropped since the start
	Left      int    `json:"left"`         // segments that cannot be compacted because they are partly unreadable

	// These fields sum the backend's counters of all buckets. A large object counts in ObjectBytes or
	// VersionBytes of the backend that stores its manifest (its "head"), and again in ChunkBytes where its chunks are.
	CurrentObjects int64  `json:"current_objects"` // current objects, without chunks and tombstones
	ObjectBytes    int64  `json:"object_bytes"`    // content size of the current objects
	Versions       int64  `json:"versions"`        // noncurrent versions and delete markers
	VersionBytes   int64  `json:"version_bytes"`   // content size of the noncurrent versions
	ChunkBytes     int64  `json:"chunk_bytes"`     // chunks that have not been freed
	HeadBytes      int64  `json:"head_bytes"`      // content size of all records that list chunks; in a group's sum, the rest of ChunkBytes is unfinished uploads
	GarbageBytes   uint64 `json:"garbage_bytes"`   // LogBytes minus LiveBytes

	// HistoryBytes is the part of GarbageBytes within the history limit, as far as compaction has examined the log. LeftoverBytes is
	// the part of LiveBytes that marks deleted data, as of the last daily count. IndexBytes is the size of the index.
	HistoryBytes  uint64 `json:"history_bytes,omitempty"`
	LeftoverBytes uint64 `json:"leftover_bytes,omitempty"`
	IndexBytes    uint64 `json:"index_bytes,omitempty"`

	// StoredBytes is the size of the backend's objects, versions and chunks after compression, and before erasure coding.
	// A large object is counted in the backends that store its chunks.
	// SavedBytes is the space that compression saves in those records.
	StoredBytes int64 `json:"stored_bytes,omitempty"`
	SavedBytes  int64 `json:"saved_bytes,omitempty"`

	// These fields sum the backend's figures of all buckets with erasure coding. The content sizes above count
	// a record in full even if the backend stores only a shard of it.
	Shards        int64 `json:"shards,omitempty"`         // Shards counts the stored shards.
	ShardBytes    int64 `json:"shard_bytes,omitempty"`    // ShardBytes is the size of the stored shards.
	MissingShards int64 `json:"missing_shards,omitempty"` // MissingShards counts the shards that the backend has to rebuild.
	LostRecords   int64 `json:"lost_records,omitempty"`   // LostRecords counts the records that the backend needs and cannot decode at the moment.
	WaitingBytes  int64 `json:"waiting_bytes,omitempty"`  // WaitingBytes is the size, after compression, of the records that wait for conversion.

	// Unconfirmed counts the objects that are in doubt after a refill or a move, and whose last confirmation has failed.
	Unconfirmed int `json:"unconfirmed,omitempty"`

	// Irreparable counts the damaged records that are still needed, and of which no other group has an intact copy.
	Irreparable uint64 `json:"irreparable,omitempty"`

	// KeepsHistory reports that the backend keeps all history. This is the case if the backend holds
	// data from a release that kept every version, and the node's configuration has no [retention]
	// section.
	KeepsHistory bool `json:"keeps_history,omitempty"`

	// Hardware is zero while the backend is not open.
	Hardware HardwareReport `json:"hardware,omitzero"`

	// Growth is zero while the backend is not served.
	Growth GrowthReport `json:"growth,omitzero"`

	// Opening names the present step of a backend that its node is still opening, and OpenPart is the progress of that
	// step from 0 to 1. NotReady is set too.
	Opening  string  `json:"opening,omitempty"`
	OpenPart float64 `json:"open_part,omitempty"`

	// IndexDir is the directory on another device that holds the index. It is empty if the index is in Dir.
	IndexDir string `json:"index_dir,omitempty"`
	// IndexFree is the free space on the device of IndexDir.
	IndexFree uint64 `json:"index_free_bytes,omitempty"`
	// IndexReserve is the free space below which the index leaves that device.
	IndexReserve uint64 `json:"index_reserve_bytes,omitempty"`
	// IndexMisplaced says why the index is not where the node's configuration puts it.
	IndexMisplaced string `json:"index_misplaced,omitempty"`

	// Disk is the state of a backend that its node cannot serve: "failed", "missing", "empty", "foreign", "damaged", "blank",
	// "returned", "kept" or "emptied". NotReady has the details. Disk is empty while the backend is served or being opened.
	Disk string `json:"disk,omitempty"`
	// NextBirth is set for a blank or emptied disk. The node creates the backend there once the layout names this disk generation.
	NextBirth foci.Birth `json:"next_birth,omitzero"`
	// MountPoint is where the backend's file system was mounted when the node last served the backend. It is empty if unknown.
	MountPoint string `json:"mount_point,omitempty"`
	// IOErrors counts the disk's I/O errors since the node started.
	IOErrors uint64 `json:"io_errors,omitempty"`
	// Failing says why the disk should be retired, or is empty.
	Failing string `json:"failing,omitempty"`

	Syncs Latencies `json:"syncs"` // fsync latency of commit batches
}

// Event is a state change that a node has logged.
type Event struct {
	At    time.Time         `json:"at"`    // unique among the events of one process
	Part  string            `json:"part"`  // peer, disk, layout, role or certificate
	Level string            `json:"level"` // INFO, WARN or ERROR
	What  string            `json:"what"`
	About map[string]string `json:"about,omitempty"`
}
