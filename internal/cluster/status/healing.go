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
	Final     bool  `json:"final"`
	BytesLeft int64 `json:"bytes_left"`
}

// HealingGap is a disk that could not be rebuilt. Its fields have the same meaning as those of healplan.Gap.
type HealingGap struct {
	Reason  string         `json:"reason"`
	Group   foci.Group     `json:"group"`
	Backend foci.BackendID `json:"backend"`
	Node    foci.NodeID    `json:"node"`
	Text    string         `json:"text"`
	Excess  float64        `json:"excess,omitempty"`
}

// HealingWait is a decision not to act. Its fields have the same meaning as those of healing.Wait.
type HealingWait struct {
	Reason  string         `json:"reason"`
	Backend foci.BackendID `json:"backend,omitzero"`
	Group   foci.Group     `json:"group,omitempty"`
	Node    foci.NodeID    `json:"node"`
	Left    time.Duration  `json:"left_ns,omitempty"`
	Text    string         `json:"text"`
	Steps   remedy.Steps   `json:"steps,omitempty"`
}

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
