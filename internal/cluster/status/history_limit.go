package status

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
)

// AskHistoryLimits returns a [NodeHistoryLimits].
const AskHistoryLimits = "retention"

// HistoryLimitRequest changes the history limit of a bucket. A nil field leaves that limit unchanged.
type HistoryLimitRequest struct {
	Bucket         string         `json:"bucket"`
	Versions       *int           `json:"versions,omitempty"`
	Age            *time.Duration `json:"age_ns,omitempty"`
	AcceptDeletion bool           `json:"accept_deletion,omitempty"` // AcceptDeletion confirms a lower history limit.
}

// HistoryLimitPlan is the effect of a [HistoryLimitRequest].
type HistoryLimitPlan struct {
	From      compaction.HistoryLimit `json:"from"` // From has the highest limits that any of the bucket's backends applies.
	To        compaction.HistoryLimit `json:"to"`
	Inherited bool                    `json:"inherited,omitempty"` // Inherited reports that From comes from the nodes' settings.
	Uneven    bool                    `json:"uneven,omitempty"`    // Uneven reports that those settings differ.
}

// Deletes reports whether the change lets retained history expire.
func (p *HistoryLimitPlan) Deletes() bool { return p.Uneven || !p.To.Keeps(p.From) }

// NodeHistoryLimits describes the history that a node keeps for the buckets that have no history limit of their own.
type NodeHistoryLimits struct {
	Epoch foci.Epoch `json:"epoch"`
	Now   int64      `json:"now"` // Now is a time that the node has read from its clock after it adopted Epoch.
	// Backends has each open backend's setting. Further entries follow, which account for the history that was dropped
	// under earlier settings.
	Backends map[foci.BackendID][]compaction.HistoryLimit `json:"backends"`
}
