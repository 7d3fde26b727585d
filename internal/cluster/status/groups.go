package status

import (
	"cmp"
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// AskInventory is followed by a bucket's name, or by nothing for the default groups. It returns an [Inventory]. A space
	// and a minimum size for erasure coding may follow the name.
	AskInventory = "inventory "
	// AskCompliance is followed by a bucket's name, and returns a [Compliance].
	AskCompliance = wire.AskCompliance
)

// GroupsRequest starts, repeats or cancels a change of groups.
type GroupsRequest struct {
	Bucket string       `json:"bucket,omitempty"` // Bucket is empty for the default groups.
	Target []foci.Group `json:"target,omitempty"`
	Cancel bool         `json:"cancel,omitempty"` // Cancel cannot be combined with Bucket or Target.
	// Erasure converts the bucket to a code such as "4+2", or to replication if it is "off". Target may then be empty.
	Erasure string `json:"erasure,omitempty"`
	// ErasureMinSize is the size above which the code applies to objects, or 0 to keep the bucket's size.
	ErasureMinSize int64 `json:"erasure_min_size,omitempty"`
	// Replicas replaces Target in an automatic cluster, and may be [layout.DefaultReplicas].
	Replicas int `json:"replicas,omitempty"`
	// BestTolerance may be set together with Replicas in a request for the default groups. It raises the layout's
	// baselines. A node that does not know the field has no baselines to raise.
	BestTolerance bool `json:"best_tolerance,omitempty"`
	// AcceptLower confirms a change that lowers the redundancy.
	AcceptLower bool `json:"accept_lower,omitempty"`
	// MinEpoch is the requester's epoch. A node with an older layout responds with NotReady.
	MinEpoch foci.Epoch `json:"min_epoch,omitempty"`
}

// DefaultErasureRequest changes the erasure code of new buckets.
type DefaultErasureRequest struct {
	Code        string       `json:"code"`                   // Code is "off" for replication.
	Groups      []foci.Group `json:"groups,omitempty"`       // Groups is empty for the default groups.
	AcceptLower bool         `json:"accept_lower,omitempty"` // AcceptLower confirms a code with one parity shard.
	// AcceptMore confirms that the default replicas of an automatic cluster rise as far as the code needs; see [layout.ReplicasFor].
	AcceptMore bool `json:"accept_more,omitempty"`
}

// Inventory describes backends before a change of groups.
type Inventory map[foci.BackendID]BackendInventory

// JoinInventories combines the responses of the nodes. The result describes every backend of the layout, and the
// backends of a node without a response have a Failure.
func JoinInventories(l *layout.Snapshot, byNode map[foci.NodeID]Inventory) Inventory {
	all := make(Inventory)
	for _, b := range l.Backends {
		response, up := byNode[b.Node]
		entry, known := response[b.ID]
		switch {
		case !up:
			entry.Failure = "the node is down or does not respond"
		case !known:
			entry.Failure = "the node has not opened the backend yet"
		}
		entry.Node = b.Node
		if disk := l.Backend(b.DiskID()); disk.Limit > 0 {
			entry.LimitedDisk = disk.ID
		}
		all[b.ID] = entry
	}
	return all
}

// AddPlanned describes the extra backends that a planned layout adds to l. They are empty, and work if their disks work.
func (s Inventory) AddPlanned(l *layout.Snapshot, planned *layout.Layout) {
	for _, b := range planned.Backends {
		if d, isKnown := s[b.Disk]; isKnown && b.IsExtra() && l.Backend(b.ID) == nil {
			s[b.ID] = BackendInventory{Failure: d.Failure, ReadOnly: d.ReadOnly, Disk: d.Disk, Space: d.Space, Node: d.Node, Place: d.Place, LimitedDisk: d.LimitedDisk}
		}
	}
}

// BackendInventory is one backend's entry in an [Inventory].
type BackendInventory struct {
	Failure  string         `json:"failure,omitempty"`   // Failure says why the backend serves no requests.
	ReadOnly string         `json:"read_only,omitempty"` // ReadOnly says why the backend refuses writes.
	Disk     wire.DiskSpace `json:"disk"`
	Bytes    uint64         `json:"bytes"` // Bytes estimates the backend's data in the buckets that would move.
	// Codable estimates the part of Bytes that erasure coding would split into shards.
	Codable uint64 `json:"codable,omitempty"`
	// Coded is the part of Bytes that the backend holds only as shards or stubs.
	Coded uint64 `json:"coded,omitempty"`
	// Forms counts those shards and stubs, and ShardBytes is the disk space of the shards.
	Forms      uint64 `json:"forms,omitempty"`
	ShardBytes uint64 `json:"shard_bytes,omitempty"`
	// History estimates the disk space of a coded bucket's replaced records that compaction must keep.
	History uint64 `json:"history,omitempty"`
	// Growth estimates the disk space that the running changes of other buckets' codes will still take. It is negative if they free space.
	Growth int64 `json:"growth,omitempty"`
	// Stored estimates the disk space of all buckets on the backend, keyed by the set number of their groups.
	Stored map[uint32]uint64 `json:"stored,omitempty"`
	// Content counts the users' data on the backend, with the same keys as Stored.
	Content map[uint32]Content `json:"content"`

	// Space has the same value for all file systems that share their free space.
	Space uint64 `json:"space,omitempty"`
	// IndexDevice is like Disk.ID for an index outside the backend's directory, or 0.
	IndexDevice uint64 `json:"index_device,omitempty"`

	Node  foci.NodeID  `json:"-"`              // Node is the backend's node. [JoinInventories] sets it.
	Place layout.Place `json:"place,omitzero"` // Place is where the node runs.

	// LimitedDisk is the backend's disk if that disk has a size limit. [JoinInventories] sets it.
	LimitedDisk foci.BackendID `json:"-"`
}

// Pool has the same value for all backends that share their free space. A disk with a limit has its own part of a file
// system.
func (b BackendInventory) Pool() uint64 {
	return cmp.Or(b.Space, b.Disk.ID) ^ binary.BigEndian.Uint64(b.LimitedDisk[:8]) ^ binary.BigEndian.Uint64(b.LimitedDisk[8:])
}

// Content counts the users' current data, without Foci's own records.
type Content struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// FileSystemBytes is the size of the file systems. Their blocks and metadata are not a part of Objects and Bytes.
	FileSystemBytes int64 `json:"file_system_bytes"`
}

// Plus returns the sum of both counts.
func (c Content) Plus(o Content) Content {
	return Content{c.Objects + o.Objects, c.Bytes + o.Bytes, c.FileSystemBytes + o.FileSystemBytes}
}

// Compliance is the result of a node's search for versions under compliance retention.
type Compliance struct {
	Found     bool             `json:"found,omitempty"`
	Clear     []foci.BackendID `json:"clear,omitempty"`     // Clear lists the backends that hold no such lock.
	Searching bool             `json:"searching,omitempty"` // Searching reports that the result is not ready yet.
}
