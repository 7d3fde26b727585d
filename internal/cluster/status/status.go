package status

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/backendstats"
)

// Node is a process and what it stores.
type Node struct {
	ID          foci.NodeID      `json:"id"`
	Name        string           `json:"name,omitempty"` // the node's name in the layout
	Incarnation foci.Incarnation `json:"incarnation"`
	Role        foci.Role        `json:"role"`
	Epoch       foci.Epoch       `json:"epoch"` // epoch of the current layout; 0 if none
	Uptime      time.Duration    `json:"uptime_ns"`
	Processor   time.Duration    `json:"processor_ns,omitempty"`    // CPU time used since start; 0 if unknown
	Resident    uint64           `json:"resident_bytes,omitempty"`  // resident memory of the process; 0 if unknown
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
	Destroyed   uint64           `json:"destroyed,omitempty"`    // tombstones destroyed since start; only one node destroys each tombstone
	Served      []Served         `json:"served,omitempty"`       // by class
	NotVoting   string           `json:"not_voting,omitempty"`   // why the node is out of quorum, refusing version queries and writes; empty if it is not
	DirHung     string           `json:"dir_hung,omitempty"`     // DirHung says why the disk of the node's directory is hung, or is empty.
	ClockOff    time.Duration    `json:"clock_off_ns,omitempty"` // this node's clock minus the other nodes' clocks; 0 if no skew is known

	SealingKeys   [][]byte `json:"sealing_keys,omitempty"`    // SealingKeys has one SealingKey for each cluster key. Older releases omit it.
	AuthFileError string   `json:"auth_file_error,omitempty"` // AuthFileError says why the cluster key or certificate file cannot be loaded, or is empty.

	Keys
}

// Backend is one directory of a node.
type Backend struct {
	ID    foci.BackendID `json:"id"`
	Group foci.Group     `json:"group"`
	Dir   string         `json:"dir"`
	Hung  bool           `json:"hung,omitempty"` // the disk does not respond; NotReady has the details
	Stats
}

// Stats describes the contents and state of a backend.
type Stats = backendstats.Stats

// Txns holds the pending replica requests and the transaction counters
// of a process.
type Txns struct {
	Counters txn.Counters     `json:"counters"`
	Pending  []PendingRequest `json:"pending"` // the oldest pending requests
	More     int              `json:"more"`    // number of pending requests not listed
	Bytes    int64            `json:"bytes"`   // payload bytes held by pending requests
	Hints    int              `json:"hints"`   // on a node, the number of objects for which another group may have missed a write
	Served   []Served         `json:"served,omitempty"`
}

// PendingRequest is a pending replica request and the trace ID of its operation.
type PendingRequest struct {
	txn.Status
	Trace foci.TraceID `json:"trace"`
}
