package status

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Node is a process and what it stores.
type Node struct {
	ID          foci.NodeID      `json:"id"`
	Name        string           `json:"name,omitempty"` // in the layout
	Incarnation foci.Incarnation `json:"incarnation"`
	Role        foci.Role        `json:"role"`
	Epoch       foci.Epoch       `json:"epoch"` // epoch of the current layout; 0 if none
	Uptime      time.Duration    `json:"uptime_ns"`
	Processor   time.Duration    `json:"processor_ns,omitempty"`    // CPU time used since start; 0 if unknown
	Resident    uint64           `json:"resident_bytes,omitempty"`  // memory of the process; 0: unknown
	OpenFiles   uint64           `json:"open_files,omitempty"`      // open files and sockets; 0 if unknown
	MaxFiles    uint64           `json:"max_files,omitempty"`       // limit on open files; 0 if unknown
	Protocols   wire.Protocols   `json:"protocols"`                 // supported versions; zero for an old process that supports only protocol 1
	Build       string           `json:"build,omitempty"`           // version of its binary, as Build returns it
	Certificate time.Time        `json:"certificate_ends,omitzero"` // certificate expiry; zero if there is no certificate
	DenyError   string           `json:"deny_error,omitempty"`      // DenyError says why the deny file is not in force, or is empty.
	SealingKey  []byte           `json:"sealing_key,omitempty"`     // public key for sealing secrets; the cluster key opens them
	Addrs       []string         `json:"addrs"`
	Backends    []Backend        `json:"backends"`
	Moves       []Move           `json:"moves,omitempty"`        // moves to this node's backends
	Freed       uint64           `json:"freed,omitempty"`        // unreferenced chunks freed since start; only one node frees each chunk
	Destroyed   uint64           `json:"destroyed,omitempty"`    // tombstones destroyed since start; only one node destroys each
	Served      []Served         `json:"served,omitempty"`       // by class
	NotVoting   string           `json:"not_voting,omitempty"`   // why the node is out of quorum, refusing version queries and writes; empty if it is not
	DirHung     string           `json:"dir_hung,omitempty"`     // DirHung says why the disk of the node's directory is hung, or is empty.
	ClockOff    time.Duration    `json:"clock_off_ns,omitempty"` // this node's clock minus the other nodes' clocks; 0 if no skew is known
}

// Backend is one directory of a node.
type Backend struct {
	ID    foci.BackendID `json:"id"`
	Group foci.Group     `json:"group"`
	Dir   string         `json:"dir"`
	Hung  bool           `json:"hung,omitempty"` // the disk does not respond; NotReady has the details
	Stats
}

// Stats describes the contents and state of a backend. It mirrors the storage
// layer's Stats type. This package must not import the storage layer, because
// clients decode these responses and must not link it.
type Stats struct {
	Records  uint64 `json:"records"` // transactions, of objects and chunks
	Objects  uint64 `json:"objects"` // objects and chunks that have at least one transaction
	Bytes    uint64 `json:"bytes"`   // total payload size
	Segments int    `json:"segments"`
	Queued   int    `json:"queued"`    // records that wait for their fsync
	Hints    int    `json:"hints"`     // hints, each naming an object and a group that may have missed a write
	Unhinted uint64 `json:"unhinted"`  // hints refused because there were too many, since the start
	Damaged  uint64 `json:"damaged"`   // records found to be damaged
	ReadOnly string `json:"read_only"` // why writes are refused; empty: they are not
	NotReady string `json:"not_ready"` // why all requests are refused; empty: they are not

	Scrubbed   int64   `json:"scrubbed_unix_ns"` // when the last scrub of all records ended, in nanoseconds since 1970; 0: none has
	ScrubPart  float64 `json:"scrub_part"`       // fraction of the log read by the running scrub, 0 to 1
	ScrubLate  bool    `json:"scrub_late"`       // the scrub rate limit is too low to finish within the period
	IndexWrong string  `json:"index_wrong"`      // the mismatch that a scrub found between index and log; empty if none
	LiveSum    string  `json:"live_sum"`         // digest sum of all objects except lone tombstones; empty while incomplete
	AllSum     string  `json:"all_sum"`          // digest sum of all objects

	Free      uint64 `json:"free_bytes"`   // free disk space; 0 if unknown or full
	LogBytes  uint64 `json:"log_bytes"`    // of all segments
	LiveBytes uint64 `json:"live_bytes"`   // the part of LogBytes that is object content; the rest is history and garbage
	Compacts  uint64 `json:"compacts"`     // number of the segment that is being compacted; 0: none
	Paused    string `json:"paused"`       // why compaction is throttled; empty if it is not
	Copied    uint64 `json:"copied_bytes"` // bytes rewritten by compaction since start
	Freed     uint64 `json:"freed_bytes"`  // bytes of segments removed by compaction since start
	Dropped   uint64 `json:"dropped"`      // history records dropped by compaction since start
	Left      int    `json:"left"`         // segments that cannot be compacted because they are partly unreadable

	// KeepsHistory reports that the backend keeps all history: it holds data of a release that
	// kept every version, and [retention] is not set on its node.
	KeepsHistory bool `json:"keeps_history,omitempty"`

	Syncs latency.Counts `json:"syncs"` // fsync latency of commit batches
}

// Txns holds the pending replica requests (legs) and the transaction counters
// of a process.
type Txns struct {
	Counters txn.Counters `json:"counters"`
	Pending  []PendingLeg `json:"pending"` // the oldest pending requests
	More     int          `json:"more"`    // number of pending requests not listed
	Bytes    int64        `json:"bytes"`   // payload bytes held by pending requests
	Hints    int          `json:"hints"`   // on a node, objects for which another group may have missed a write
	Served   []Served     `json:"served,omitempty"`
}

// PendingLeg is a pending replica request and the trace ID of its operation.
type PendingLeg struct {
	txn.Status
	Trace foci.TraceID `json:"trace"`
}
