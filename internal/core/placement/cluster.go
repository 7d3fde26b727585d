package placement

// NoDisk is the owner of a slot that has not been assigned yet.
const NoDisk = -1

// Cluster is the input of the planner. Disks and groups are identified by their indexes.
type Cluster struct {
	Disks  []Disk
	Groups []Group
	Sets   []Set
	Ranges []Range // Ranges covers the ring in ascending order. The first range starts at 0.
}

// Disk describes a directory that stores slots.
type Disk struct {
	// Zone, Machine and Node identify the disk's failure domains. Disks with an equal value fail together.
	Zone, Machine, Node int
	// Device identifies the file system of the disk, and IndexDevice the SSD that holds its indexes. Disks with an
	// equal value fail together, unless the value is 0.
	Device, IndexDevice uint64

	Size float64 // Size is the capacity in bytes.
	Room float64 // Room is how many more bytes the disk may receive now. A lack of room delays moves, but never causes a move.

	Backends []int // Backends lists the groups in which the disk has a backend.

	IsDown    bool // IsDown means that the disk gains nothing, and that its slots count as lost.
	IsFixed   bool // IsFixed means that the disk neither gains nor loses slots.
	IsLeaving bool // IsLeaving means that the disk gains nothing, and must give up all its slots.
	MayLower  bool // MayLower means that an operator accepts a lower tolerance so that the disk can give up all its slots.
}

// Group describes one replica or shard position.
type Group struct {
	Bytes float64 // Bytes is the size of the group's data on the complete ring.
}

// Set describes the redundancy of some buckets. For each range, a disk holds the slot of at most one of the set's
// groups.
type Set struct {
	Groups   []int
	Data     int // Data is the number of data shards, or 1 for replication.
	Baseline *Baseline
}

// Range is a token range that ends where the next range starts.
type Range struct {
	From   uint64
	Owners []int // Owners holds the disk of each group's slot, after the running moves.
	// Moving lists the range's slots that a running move covers. Such a move may be canceled or undone, so the disk
	// that the slot is leaving must not get another slot of the range.
	Moving []Slot
}

// Slot names a group of a range, and the disk that held the slot when a running move began.
type Slot struct{ Group, Disk int }

// Move gives the tokens [From, End) of a group to another disk. An End of 0 is the end of the ring.
type Move struct {
	From, End uint64
	Group     int
	Old, New  int
}
