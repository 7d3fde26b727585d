package healing

import (
	"time"

	"github.com/foci-store/foci"
)

// Policy holds the operator's settings.
type Policy struct {
	Enabled   bool
	DiskDelay time.Duration // DiskDelay is how long a disk must stay failed before healing acts. Other periods are multiples of it.
	NodeDelay time.Duration // NodeDelay is how long a node must stay down before healing acts.
	Margin    int           // Margin is the percentage of each disk that must stay free.
}

// State is the condition of a backend's disk, according to its node.
type State uint8

// The states of a disk.
const (
	Unknown    State = iota // The node is down, or has not reported the backend.
	Serving                 // The backend is open and trusted. It may be full, or be the target of a move.
	Recovering              // The backend is out of quorum but will return without help, such as during an index rebuild.
	Failed                  // The disk has failed, hangs, is missing, or has lost data.
	Kept                    // The disk of a vacant backend has returned, and still has its obsolete content.
	Emptied                 // The backend's own disk has returned, and the node has deleted the obsolete content.
	Blank                   // A new, empty disk is mounted in the backend's place.
)

// Disk is a node's report about one backend.
type Disk struct {
	State       State
	IsFailing   bool // IsFailing means that the disk keeps producing I/O errors or damaged records.
	LacksShards bool // LacksShards means that the backend has yet to rebuild some of its shards.
	// NextBirth is the disk generation with which the node will create the backend once the layout records that
	// generation. It is set in the states Emptied and Blank.
	NextBirth foci.Birth
	// Progress changes whenever a recovery advances. It is empty unless the backend is recovering by its own work.
	Progress string

	Stored      int64 // Stored is the number of bytes that the backend occupies.
	Free, Total int64 // Free and Total are the sizes of the file system in bytes. Total is 0 if the disk is empty or unknown.
	// Device has the same nonzero value for all backends of the cluster that share a disk. It is 0 if the disk is unknown.
	Device uint64
	// IndexDevice is like Device for the SSD that holds the index. It is 0 if the index is on the disk.
	IndexDevice uint64
}

// Spare returns how many more bytes the disk can store before it reaches the margin. The result is negative beyond the margin.
func (d *Disk) Spare(margin int) float64 {
	return float64(d.Free) - float64(max(d.Total, d.Free))*float64(margin)/100
}

// Stage is the progress of healing for one backend.
type Stage string

// The stages of a backend. A backend that healing has never changed has the zero stage.
const (
	Draining  Stage = "draining"  // The backend's ranges are moving away.
	Vacant    Stage = "vacant"    // The backend has no ranges, and may return.
	Returning Stage = "returning" // The backend is copying its new share.
	Filled    Stage = "filled"    // The backend has its ranges again.
)

// Cause says why a backend's ranges move away.
type Cause string

// The causes.
const (
	DiskFailed  Cause = "disk-failed"
	NodeDown    Cause = "node-down"
	DiskFailing Cause = "disk-failing"
)

// Cluster is the input of a step.
type Cluster struct {
	Policy      Policy
	Nodes       []*Node
	Backends    []*Backend // Backends includes the vacant backends. For an unused group, it has only the main backends.
	Maintenance []Maintenance
	IsAutomatic bool // IsAutomatic means that the cluster places its data automatically.
	Updates     []Update
}

// Node describes a node.
type Node struct {
	ID            foci.NodeID
	Name          string
	Machine       string // Machine is empty if the node's machine is unknown.
	IsUp          bool   // IsUp means that the node responds, and is not stuck.
	Trouble       Trouble
	IsKeeper      bool
	IsLeaving     bool
	InMaintenance bool // InMaintenance includes the maintenance of the cluster, and is also set while the node awaits its upgrade.
	// AwaitsUpgrade means that the node runs, but speaks another protocol. Such a node is not up, and has not failed.
	AwaitsUpgrade bool
}

// Backend describes a backend.
type Backend struct {
	ID    foci.BackendID
	Node  *Node
	Group foci.Group
	Birth foci.Birth // Birth is the disk generation in the layout.
	Disk  Disk       // Disk is zero while the node is not up, unless a stuck node reports a failure.

	Main      *Backend // Main is the main backend of the disk, or nil if an operator has placed the backend.
	IsPlanned bool     // IsPlanned means that any planned disk can take the backend's ranges.

	HasRanges      bool  // HasRanges means that the backend owns ranges.
	IsGivingUpAll  bool  // IsGivingUpAll means that the backend gains nothing, and that all of its ranges are moving away.
	IsBeingRemoved bool  // IsBeingRemoved means that an operator is removing the backend or its node.
	IsSource       bool  // IsSource means that the backend is an old owner in a switched move.
	Move           *Move // Move is the move to this backend, or nil.

	Stage        Stage
	Cause        Cause // Cause is the cause of the backend's last drain.
	Failures     int   // Failures counts the backend's recent failures.
	IsRetired    bool  // IsRetired means that only a blank disk may take the backend's place.
	IsPastSwitch bool  // IsPastSwitch means that the drain has already made other backends the owners of some ranges.
	IsCanceled   bool  // IsCanceled means that an operator has canceled the backend's drain or return.
}

// Move describes the ranges that a backend is taking over.
type Move struct {
	Owners     []*Backend // Owners are the old owners in the same group.
	IsHealing  bool       // IsHealing means that healing has started the move.
	IsSwitched bool
	IsHeld     bool
	IsAccepted bool // IsAccepted means that an operator has accepted a loss.
}

// Maintenance suspends healing for a node, or for the cluster if Node is zero.
type Maintenance struct {
	Node  foci.NodeID
	Since foci.Epoch    // Since distinguishes the entry from earlier entries for the same node.
	Left  time.Duration // Left is the remaining time.
}

// String returns the backend's name for messages.
func (b *Backend) String() string {
	if b.IsPlanned {
		return "disk " + b.Main.ID.Short() + " of node " + b.Node.Name
	}
	return "backend " + b.ID.Short() + " of node " + b.Node.Name
}

// DiskID returns the ID by which an operator knows the backend.
func (b *Backend) DiskID() foci.BackendID {
	if b.Main != nil {
		return b.Main.ID
	}
	return b.ID
}

// IsEmpty reports whether an empty disk is waiting for the layout to record its generation.
func (b *Backend) IsEmpty() bool {
	d := &b.Disk
	return (d.State == Blank || d.State == Emptied) && !d.NextBirth.IsZero() && d.NextBirth != b.Birth
}

// hasFailedDisk reports whether the backend's node responds, but the data is not there.
func (b *Backend) hasFailedDisk() bool {
	return b.Disk.State == Failed || b.Stage != Vacant && b.IsEmpty()
}

// isDown reports whether the backend is absent only because of its node.
func (b *Backend) isDown() bool { return !b.Node.IsUp && !b.hasFailedDisk() }

// IsAbsent reports whether the backend has failed, or its node is down.
func (b *Backend) IsAbsent() bool { return !b.Node.IsUp || b.hasFailedDisk() }

// isHealingTarget reports whether the backend is copying ranges for healing.
func (b *Backend) isHealingTarget() bool {
	return b.Move != nil && b.Move.IsHealing && !b.Move.IsSwitched
}

// hasRecovered reports whether a backend serves again although its ranges are being rebuilt.
func (b *Backend) hasRecovered() bool {
	return b.Stage == Draining && b.Disk.State == Serving && !b.IsRetired && !b.Disk.IsFailing && !b.followsMain() && !b.isLeaving()
}
