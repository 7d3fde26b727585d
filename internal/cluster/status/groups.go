package status

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// AskSurvey is followed by a bucket's name, or by nothing for the default groups. It returns a [Survey].
	AskSurvey = "survey "
	// AskCompliance is followed by a bucket's name, and returns a [Compliance].
	AskCompliance = wire.AskCompliance
)

// GroupsRequest starts, repeats or cancels a change of groups.
type GroupsRequest struct {
	Bucket string       `json:"bucket,omitempty"` // Bucket is empty for the default groups.
	Target []foci.Group `json:"target,omitempty"`
	Cancel bool         `json:"cancel,omitempty"` // Cancel cannot be combined with Bucket or Target.
	// AcceptLower confirms a change that lowers the redundancy.
	AcceptLower bool `json:"accept_lower,omitempty"`
	// MinEpoch is the requester's epoch. A node with an older layout responds with NotReady.
	MinEpoch foci.Epoch `json:"min_epoch,omitempty"`
}

// Survey describes backends before a change of groups.
type Survey map[foci.BackendID]BackendSurvey

// BackendSurvey is one backend's entry in a [Survey].
type BackendSurvey struct {
	Failure  string         `json:"failure,omitempty"`   // Failure says why the backend serves no requests.
	ReadOnly string         `json:"read_only,omitempty"` // ReadOnly says why the backend refuses writes.
	Disk     wire.DiskSpace `json:"disk"`
	Bytes    uint64         `json:"bytes"` // Bytes estimates the backend's data in the buckets that would move.
}

// Compliance is the result of a node's search for versions under compliance retention.
type Compliance struct {
	Found     bool             `json:"found,omitempty"`
	Clear     []foci.BackendID `json:"clear,omitempty"`     // Clear lists the backends that hold no such lock.
	Searching bool             `json:"searching,omitempty"` // Searching reports that the result is not ready yet.
}
