package status

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

const (
	// AskDisks returns a [Disks]. The keepers send it to every node.
	AskDisks = "disks"
	// AskHealing returns a [Healing]. Only a keeper responds.
	AskHealing = "healing"
)

// HealingPrefix starts the reason of each event that healing records in the layout's history.
const HealingPrefix = "healing: "

// PlacementPrefix replaces [HealingPrefix] for the steps of automatic placement, which are no cause for an alert.
const PlacementPrefix = "placement: "

// Disks holds the facts about a node that healing needs.
type Disks struct {
	Place    layout.Place            `json:"place,omitzero"`
	Backends map[foci.BackendID]Disk `json:"backends"`
	// Trouble is a healing.Trouble. If it is set, the node reports its working disks as recovering.
	Trouble string `json:"trouble,omitempty"`
}

// DiskState is the condition of a backend. Package healing explains the states.
type DiskState string

// The states of a backend.
const (
	DiskServing    DiskState = "serving"
	DiskRecovering DiskState = "recovering"
	DiskFailed     DiskState = "failed"
	DiskKept       DiskState = "kept"
	DiskEmptied    DiskState = "emptied"
	DiskBlank      DiskState = "blank"
)

// Disk describes one backend. Its fields have the same meaning as those of healing.Disk.
type Disk struct {
	State       DiskState  `json:"state"`
	IsFailing   bool       `json:"failing,omitempty"`
	LacksShards bool       `json:"lacks_shards,omitempty"`
	NextBirth   foci.Birth `json:"next_birth,omitzero"`
	Progress    string     `json:"progress,omitempty"`
	Stored      int64      `json:"stored,omitempty"`
	Free        int64      `json:"free,omitempty"`
	Total       int64      `json:"total,omitempty"`
	Device      uint64     `json:"device,omitempty"`
	// IndexDevice identifies the SSD that holds the index. It is 0 if the index is on the backend's disk.
	IndexDevice uint64 `json:"index_device,omitempty"`
}

// Healing is the result of a keeper's latest examination of the cluster.
type Healing struct {
	Epoch    foci.Epoch `json:"epoch"` // Epoch belongs to the layout that the keeper has examined.
	IsLeader bool       `json:"leader,omitempty"`
	// Error says why the leader's latest change was not committed.
	Error string        `json:"error,omitempty"`
	Waits []HealingWait `json:"waits"`
	// Maintenance holds the layout's entries, each with its remaining time according to the keeper.
	Maintenance []layout.Maintenance `json:"maintenance"`
	// Gaps is the result of the keeper's latest forecast. GapsPending means that its first forecast is still running.
	Gaps        []HealingGap `json:"gaps,omitempty"`
	GapsPending bool         `json:"gaps_pending,omitempty"`
	// Placement is nil in a manual cluster.
	Placement *PlacementProgress `json:"placement,omitempty"`
}

// PlacementProgress says how much work automatic placement has left.
type PlacementProgress struct {
	Epoch foci.Epoch `json:"epoch"` // Epoch is the epoch of the layout that the keeper has examined.
	// Final reports that no data has to move. Otherwise data is moving, or a [HealingWait] gives the reason.
	Final bool `json:"final"`
	// BytesLeft estimates the size of the running and the future moves.
	BytesLeft int64 `json:"bytes_left"`
}

// HealingGap describes a working disk that healing could not rebuild if the disk failed.
type HealingGap struct {
	Reason  string         `json:"reason"` // Reason is the code that healing would report while it waited; see [HealingWait].
	Group   foci.Group     `json:"group"`  // Group is zero for the automatically placed disks, which share one entry.
	Backend foci.BackendID `json:"backend"`
	Node    string         `json:"node"` // Node is the name of the backend's node.
	Why     string         `json:"why"`
	// Excess is the fraction of the group's data that must be deleted to make room, or zero if deleting cannot help.
	// It is always zero for automatically placed disks.
	Excess float64 `json:"excess,omitempty"`
}

// HealingWait is a problem on which healing does not act at the moment.
type HealingWait struct {
	// Reason is a short code, such as "delay" or "no-room". The page docs/manual/failures.md lists the codes.
	Reason string `json:"reason"`
	Node   string `json:"node"` // Node is the name of the affected node. It is empty if automatic placement is waiting.
	// Backend and Group are zero if the wait concerns the whole node. Group is also zero for an automatically placed disk.
	Backend foci.BackendID `json:"backend,omitzero"`
	Group   foci.Group     `json:"group,omitempty"`
	Why     string         `json:"why"`
	Remedy  string         `json:"remedy,omitempty"` // Remedy is empty if the operator need not do anything.
	// Steps has the parts of Remedy. The first step is the recommended step.
	Steps []RemedyStep `json:"steps,omitempty"`
	// Remaining is the rest of a delay, or zero if the wait has no known end.
	Remaining time.Duration `json:"remaining_ns,omitempty"`
}

// RemedyStep is one way to end a problem.
type RemedyStep remedy.Step

// PolicyRequest changes the policy of healing. A nil field leaves that setting unchanged.
type PolicyRequest struct {
	Enabled   *bool          `json:"enabled,omitempty"`
	DiskDelay *time.Duration `json:"disk_delay_ns,omitempty"`
	NodeDelay *time.Duration `json:"node_delay_ns,omitempty"`
	Margin    *int           `json:"margin_percent,omitempty"`
}

// Apply returns the policy with the requested settings.
func (q *PolicyRequest) Apply(p layout.HealingPolicy) layout.HealingPolicy {
	override(&p.Enabled, q.Enabled)
	override(&p.DiskDelay, q.DiskDelay)
	override(&p.NodeDelay, q.NodeDelay)
	override(&p.Margin, q.Margin)
	return p
}

func override[T any](setting, requested *T) {
	if requested != nil {
		*setting = *requested
	}
}

// MaintenanceRequest starts or ends a maintenance.
type MaintenanceRequest struct {
	Node foci.NodeID `json:"node,omitzero"` // Node is zero for the whole cluster.
	// For is the length of the maintenance. Zero ends the node's maintenance, or every maintenance if Node is zero.
	For time.Duration `json:"for_ns"`
}
