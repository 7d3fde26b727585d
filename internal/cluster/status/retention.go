package status

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
)

// AskRetention returns a [NodeRetention].
const AskRetention = "retention"

// RetentionRequest changes the retention of a bucket. A nil field leaves that limit unchanged.
type RetentionRequest struct {
	Bucket         string         `json:"bucket"`
	Versions       *int           `json:"versions,omitempty"`
	Age            *time.Duration `json:"age_ns,omitempty"`
	AcceptDeletion bool           `json:"accept_deletion,omitempty"` // AcceptDeletion confirms a shorter retention.
}

// RetentionPlan is the effect of a [RetentionRequest].
type RetentionPlan struct {
	From      compaction.Retention `json:"from"` // From has the highest limits that any of the bucket's backends applies.
	To        compaction.Retention `json:"to"`
	Inherited bool                 `json:"inherited,omitempty"` // Inherited reports that From comes from the nodes' settings.
	Uneven    bool                 `json:"uneven,omitempty"`    // Uneven reports that those settings differ.
}

// Deletes reports whether the change lets retained history expire.
func (p *RetentionPlan) Deletes() bool { return p.Uneven || !p.To.Keeps(p.From) }

// NodeRetention describes the history that a node keeps of buckets without their own retention.
type NodeRetention struct {
	Epoch foci.Epoch `json:"epoch"`
	Now   int64      `json:"now"` // Now is the node's time after it adopted Epoch.
	// Backends has each open backend's setting, followed by retentions that cover what earlier settings dropped.
	Backends map[foci.BackendID][]compaction.Retention `json:"backends"`
}
