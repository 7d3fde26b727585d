package report

import "github.com/foci-store/foci"

// GroupPlan describes the effect of a change of groups.
type GroupPlan struct {
	Epoch  foci.Epoch   `json:"epoch"`            // Epoch identifies the layout that includes the change.
	Bucket string       `json:"bucket,omitempty"` // Bucket is empty for the default groups.
	From   []foci.Group `json:"from"`             // From lists the groups at the time of the request.
	Target []foci.Group `json:"target"`
	Absent []foci.Group `json:"absent,omitempty"` // Absent lists the failed groups, for which the change does not wait.
	// Awaited lists the failed groups that must return, or be replaced, before a conversion can end.
	Awaited []foci.Group `json:"awaited,omitempty"`
	// Staying counts the buckets with erasure coding that stay on the former default groups.
	Staying int `json:"staying,omitempty"`
	// Erasure is the code that the bucket will have, or "off". It is empty unless the change involves erasure coding.
	Erasure string `json:"erasure,omitempty"`
	// FromErasure is the code that the bucket is leaving. It is set only if the request starts a change of the code in place.
	FromErasure string `json:"from_erasure,omitempty"`
	// Automatic reports that Foci has chosen the groups, so that only their number matters.
	Automatic bool `json:"automatic,omitempty"`
	// Unchanged reports that the groups already equal the target, and that no change is needed.
	Unchanged bool `json:"unchanged,omitempty"`
	// Running reports that a change to this target was already running.
	Running bool `json:"running,omitempty"`

	BytesPerGroup uint64      `json:"bytes_per_group"` // BytesPerGroup estimates the data that each joining or expanding group receives.
	Copies        []GroupCopy `json:"copies"`          // Copies lists the backends of those groups.
	Fits          bool        `json:"fits"`            // Fits reports whether all copies fit on their disks.

	// Before and After include the default groups, which store the users and the settings that S3 needs.
	Before Tolerance `json:"tolerance_before"`
	After  Tolerance `json:"tolerance_after"`
	// ObjectsBefore and ObjectsAfter cover only the groups that store the objects. Clients that do not use S3 can reach
	// the objects without the default groups.
	ObjectsBefore Tolerance `json:"object_tolerance_before"`
	ObjectsAfter  Tolerance `json:"object_tolerance_after"`

	// Space is nil if the node's release does not estimate it.
	Space *GroupSpace `json:"space,omitempty"`

	// LowersRedundancy reports that the result has fewer replicas or survives fewer failures.
	LowersRedundancy bool `json:"lowers_redundancy"`
}

// GroupSpace estimates the disk space before a change of groups, and after compaction has followed the change.
type GroupSpace struct {
	// DiskBefore and DiskAfter are the sizes of all copies and shards of the buckets that move.
	DiskBefore uint64 `json:"disk_bytes_before"`
	DiskAfter  uint64 `json:"disk_bytes_after"`
	Room       Room   `json:"room"`
}

// Room says how many more bytes of large objects a bucket can store until the first disk is full. It has one figure for
// before a change and one for after. A value of -1 means that the disks cannot be measured.
type Room struct {
	Before int64 `json:"bytes_before"`
	After  int64 `json:"bytes_after"`
}

// LayoutImpact describes the effect of a change of nodes, backends or weights, after all moves have finished.
type LayoutImpact struct {
	// Placements has an entry for each combination of groups and erasure code that uses a changed group.
	Placements []PlacementImpact `json:"placements"`
	Copies     []GroupCopy       `json:"copies"` // Copies lists the backends that receive data.
	Fits       bool              `json:"fits"`   // Fits reports whether all copies fit on their disks.
	// LowersRedundancy reports that the field of the same name is set in one of the placements.
	LowersRedundancy bool `json:"lowers_redundancy"`
	// Planned is nil unless automatic placement carries the change out. Copies then has one entry for each disk, without a group.
	Planned *PlannedImpact `json:"planned,omitempty"`
}

// PlannedImpact describes the work of automatic placement until the placement is final, including the work for earlier changes.
type PlannedImpact struct {
	Bytes uint64 `json:"bytes"` // Bytes estimates the data to move, including new replicas.
	// ReplicasBefore and ReplicasAfter count the default replicas.
	ReplicasBefore int `json:"replicas_before"`
	ReplicasAfter  int `json:"replicas_after"`
	// Pauses reports that requests wait briefly at the end of each move, because a bucket has only one or two replicas.
	Pauses bool `json:"pauses,omitempty"`
	// Wait says why the moves cannot start or finish yet, or is empty.
	Wait string `json:"wait,omitempty"`
	// Pinned lists the buckets that keep their manually chosen groups after the switch to automatic placement.
	Pinned []string `json:"pinned_buckets,omitempty"`
	// Unpinned lists the buckets that have their own groups, but return to automatic placement with the switch. They
	// return because Foci has placed them before.
	Unpinned []string `json:"unpinned_buckets,omitempty"`
}

// PlacementImpact describes the effect of a layout change on the buckets that have the same groups and erasure code.
type PlacementImpact struct {
	// Bucket names one of the buckets. It is empty for the default groups, and for a default code that no bucket has yet.
	Bucket      string       `json:"bucket,omitempty"`
	MoreBuckets int          `json:"more_buckets,omitempty"` // MoreBuckets counts the other buckets if Bucket is set.
	Groups      []foci.Group `json:"groups"`
	Erasure     string       `json:"erasure"` // Erasure is a code such as "4+2", or "off".

	// Before and After include the default groups, which store the users and the settings that S3 needs.
	Before Tolerance `json:"tolerance_before"`
	After  Tolerance `json:"tolerance_after"`
	Room   Room      `json:"room"`
	// Usable is the room that the disks would offer if they were empty. Only automatic placement sets it.
	Usable Room `json:"usable,omitzero"`
	// LowersRedundancy reports that the objects survive fewer failures, either now or once all backends work.
	LowersRedundancy bool `json:"lowers_redundancy"`
}

// GroupCopy estimates the data that one backend receives in a change of groups or of backends.
type GroupCopy struct {
	Backend foci.BackendID `json:"backend"`
	Node    string         `json:"node"` // Node is the name of the backend's node.
	Group   foci.Group     `json:"group"`
	Bytes   uint64         `json:"bytes"`
	// DiskBytes is the sum of Bytes for all backends on the same disk.
	DiskBytes uint64 `json:"disk_bytes"`
	// Free is the disk's free space without the reserve, or -1 if the disk cannot be measured.
	Free int64 `json:"free_bytes"`
	Fits bool  `json:"fits"`
}

// Tolerance is the number of further failures that every object of a bucket survives. A value of -1 means
// that too many backends have already failed.
type Tolerance struct {
	Nodes     int `json:"nodes"`      // Nodes counts the node failures that leave a quorum.
	Disks     int `json:"disks"`      // Disks counts the disk failures that leave a quorum.
	DataNodes int `json:"data_nodes"` // DataNodes counts the node failures that leave one replica, or enough shards.
	DataDisks int `json:"data_disks"` // DataDisks counts the disk failures that leave one replica, or enough shards.

	Machines     int `json:"machines"`      // Machines counts the machine failures that leave a quorum.
	Zones        int `json:"zones"`         // Zones counts the zone failures that leave a quorum.
	DataMachines int `json:"data_machines"` // DataMachines counts the machine failures that leave one replica, or enough shards.
	DataZones    int `json:"data_zones"`    // DataZones counts the zone failures that leave one replica, or enough shards.
	// MachinesKnown and ZonesKnown are true if some node has reported its machine or its zone. Otherwise, ignore
	// those counts. A node without a report counts as a separate machine, and a machine without a zone as a separate zone.
	MachinesKnown bool `json:"machines_known"`
	ZonesKnown    bool `json:"zones_known"`
}

// GroupWork is one backend's progress in the current stage of a change of groups.
type GroupWork struct {
	Backend  foci.BackendID `json:"backend"`
	Node     string         `json:"node,omitempty"` // Node is the name of the backend's node.
	Group    foci.Group     `json:"group"`
	Objects  int64          `json:"objects"` // Objects and Bytes count the data copied since the node started.
	Bytes    int64          `json:"bytes"`
	Fraction float64        `json:"fraction"`        // Fraction is the completed part of the stage, from 0 to 1.
	Done     bool           `json:"done,omitempty"`  // Done reports that the layout records the work as complete.
	Why      string         `json:"why,omitempty"`   // Why says what the backend is waiting for.
	Stuck    bool           `json:"stuck,omitempty"` // Stuck reports that the work needs a backend that does not respond.
	// Forbidden says why compliance retention forbids the next step, or is empty.
	Forbidden string `json:"forbidden,omitempty"`

	// WaitingBytes is the content size of the records that the backend has yet to shrink to shards or to expand to full
	// copies. During an expansion, only this field shows the progress.
	WaitingBytes int64 `json:"waiting_bytes,omitempty"`
	// MissingSpace is the space that the disk must gain before a paused conversion continues, or zero.
	MissingSpace uint64 `json:"missing_space_bytes,omitempty"`
}
