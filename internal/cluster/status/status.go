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
	Epoch       foci.Epoch       `json:"epoch"` // of the layout that it works by; 0 without one
	Uptime      time.Duration    `json:"uptime_ns"`
	Processor   time.Duration    `json:"processor_ns,omitempty"`    // that the process has used since its start; 0: unknown
	Resident    uint64           `json:"resident_bytes,omitempty"`  // memory of the process; 0: unknown
	OpenFiles   uint64           `json:"open_files,omitempty"`      // and sockets, of the process; 0: unknown
	MaxFiles    uint64           `json:"max_files,omitempty"`       // that it may have open; 0: unknown
	Protocols   wire.Protocols   `json:"protocols"`                 // that it speaks; zero: an old process, which speaks 1 only
	Build       string           `json:"build,omitempty"`           // version of its binary, as Build returns it
	Certificate time.Time        `json:"certificate_ends,omitzero"` // when its own certificate does; zero: it has none
	DenyError   string           `json:"deny_error,omitempty"`      // DenyError says why the deny file is not in force, or is empty.
	SealingKey  []byte           `json:"sealing_key,omitempty"`     // public: secrets that are sealed for it are opened with the cluster key
	Addrs       []string         `json:"addrs"`
	Backends    []Backend        `json:"backends"`
	Moves       []Move           `json:"moves,omitempty"`        // to its backends
	Freed       uint64           `json:"freed,omitempty"`        // chunks that no object names any more, since its start; each is freed by one node
	Destroyed   uint64           `json:"destroyed,omitempty"`    // tombstones, likewise
	Served      []Served         `json:"served,omitempty"`       // by class
	NotVoting   string           `json:"not_voting,omitempty"`   // why it answers no version queries and stores nothing; empty: it votes
	DirHung     string           `json:"dir_hung,omitempty"`     // DirHung says why the disk of the node's directory is hung, or is empty.
	ClockOff    time.Duration    `json:"clock_off_ns,omitempty"` // its clock minus the others'; 0: they agree, as far as is known
}

// Backend is one directory of a node.
type Backend struct {
	ID    foci.BackendID `json:"id"`
	Group foci.Group     `json:"group"`
	Dir   string         `json:"dir"`
	Hung  bool           `json:"hung,omitempty"` // the disk does not respond; NotReady has the details
	Stats
}

// Stats are the contents and the state of a backend. The fields are those of the
// store's own Stats. This package must not import the store: clients decode the
// answers, and do not link the store.
type Stats struct {
	Records  uint64 `json:"records"` // transactions, of objects and chunks
	Objects  uint64 `json:"objects"` // objects and chunks that have at least one transaction
	Bytes    uint64 `json:"bytes"`   // of their payloads
	Segments int    `json:"segments"`
	Queued   int    `json:"queued"`    // records that wait for their fsync
	Hints    int    `json:"hints"`     // objects, each with a group that may lack something of it
	Unhinted uint64 `json:"unhinted"`  // hints refused because there were too many, since the start
	Damaged  uint64 `json:"damaged"`   // records found to be damaged
	ReadOnly string `json:"read_only"` // why writes are refused; empty: they are not
	NotReady string `json:"not_ready"` // why all requests are refused; empty: they are not

	Scrubbed   int64   `json:"scrubbed_unix_ns"` // when the last scrub of all records ended, in nanoseconds since 1970; 0: none has
	ScrubPart  float64 `json:"scrub_part"`       // of the scrub under way: how much of the log was read; 0 to 1
	ScrubLate  bool    `json:"scrub_late"`       // the limit of the scrub's rate is too low for its period
	IndexWrong string  `json:"index_wrong"`      // how a scrub found index and log to differ; empty: it did not
	LiveSum    string  `json:"live_sum"`         // digest sum of all objects but lone tombstones; empty: not complete yet
	AllSum     string  `json:"all_sum"`          // digest sum of all objects

	Free      uint64 `json:"free_bytes"`   // bytes on the disk; 0: unknown, or full
	LogBytes  uint64 `json:"log_bytes"`    // of all segments
	LiveBytes uint64 `json:"live_bytes"`   // of these: content of objects; the rest is history and garbage
	Compacts  uint64 `json:"compacts"`     // number of the segment that is being compacted; 0: none
	Paused    string `json:"paused"`       // why compaction is slow; empty: it is not
	Copied    uint64 `json:"copied_bytes"` // bytes that compaction has written again, since the start
	Freed     uint64 `json:"freed_bytes"`  // bytes of the segments that it has removed, since the start
	Dropped   uint64 `json:"dropped"`      // records of history that it has dropped, since the start
	Left      int    `json:"left"`         // segments that it cannot compact, because something of them cannot be read

	// KeepsHistory reports that the backend keeps all history: it holds data of a release that
	// kept every version, and [retention] is not set on its node.
	KeepsHistory bool `json:"keeps_history,omitempty"`

	Syncs latency.Counts `json:"syncs"` // of the fsync of each commit batch
}

// Txns are the pending legs of a process, and its counters.
type Txns struct {
	Counters txn.Counters `json:"counters"`
	Pending  []PendingLeg `json:"pending"` // the oldest ones
	More     int          `json:"more"`    // pending ones that are not shown
	Bytes    int64        `json:"bytes"`   // of payload that pending ones hold
	Hints    int          `json:"hints"`   // of a node: objects of which another group may have missed a change
	Served   []Served     `json:"served,omitempty"`
}

// PendingLeg is a leg that is pending, with the trace of its operation.
type PendingLeg struct {
	txn.Status
	Trace foci.TraceID `json:"trace"`
}
