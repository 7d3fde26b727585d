package status

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// Layout reports a node's layout and the keepers that decide on the next layout.
type Layout struct {
	Layout  json.RawMessage `json:"layout"` // a layout.Layout
	Leader  foci.NodeID     `json:"leader,omitzero"`
	Keepers []Keeper        `json:"keepers"`
	// IsStuck means that the node cannot save layouts, so that its layout and its view of the keepers may be wrong.
	IsStuck bool `json:"stuck,omitempty"`
}

// Keeper is one of the nodes that decide on the next layout.
type Keeper struct {
	Node   foci.NodeID `json:"node"`
	Up     bool        `json:"up"`     // the keeper responded
	Joined bool        `json:"joined"` // the keeper has a copy of the layout log and is a Raft voter
	// Trouble says why the keeper does not run, and what to do. It is empty for a working keeper.
	Trouble string `json:"trouble,omitempty"`
}

// ChangeRequest is an administrator's request to change the layout. It holds
// either a layout.Change or one of Cancel, GiveUp, Refill, LostNodes, Bucket and Recover.
type ChangeRequest struct {
	layout.Change
	Cancel foci.BackendID `json:"cancel,omitzero"`  // cancels the move to this backend; see [layout.MoveEditor.CancelMove]
	GiveUp foci.BackendID `json:"give_up,omitzero"` // stops waiting for this backend; see [layout.MoveEditor.GiveUp]
	// Refill names a backend of the receiving node whose current directory replaces
	// a lost one. See [layout.MoveEditor.Claim].
	Refill     foci.BackendID `json:"refill,omitzero"`
	AcceptLoss bool           `json:"accept_loss,omitempty"` // accept losing data that no other group holds
	// Merge is like Refill for a backend whose directory is outdated, and keeps the directory's records.
	Merge foci.BackendID `json:"merge,omitzero"`

	// LostNodes lists nodes that will never return; see [layout.MemberEditor.RemoveLostNodes].
	LostNodes []foci.NodeID `json:"lost_nodes,omitempty"`

	SetBucket *layout.BucketChange `json:"set_bucket,omitempty"`

	// Batch holds settings that are committed together. It may be combined only with Why.
	Batch []layout.Setting `json:"batch,omitempty"`

	// Conditional is a Change that applies only if the layout has a given epoch.
	Conditional *ConditionalChange `json:"conditional,omitempty"`

	// Groups may be combined only with Why.
	Groups *GroupsRequest `json:"change_groups,omitempty"`

	// DefaultErasure may be combined only with Why.
	DefaultErasure *DefaultErasureRequest `json:"default_erasure,omitempty"`

	// DefaultCompression may be combined only with Why.
	DefaultCompression layout.Compression `json:"default_compression,omitempty"`

	// HistoryLimit may be combined only with Why.
	HistoryLimit *HistoryLimitRequest `json:"set_retention,omitempty"`

	// Healing and Maintenance may each be combined only with Why.
	Healing     *PolicyRequest      `json:"healing,omitempty"`
	Maintenance *MaintenanceRequest `json:"maintenance,omitempty"`

	// PrefixQuota may be combined only with Why.
	PrefixQuota *layout.PrefixQuotaChange `json:"prefix_quota,omitempty"`

	// Risks may be combined only with Why.
	Risks *layout.RiskChange `json:"risks,omitempty"`

	// Revocations may be combined only with Why.
	Revocations *RevocationRequest `json:"revocations,omitempty"`

	// Automatic switches automatic placement on or off. It may be combined only with Why.
	Automatic *bool `json:"automatic,omitempty"`

	// RotateKey names a master key whose newest generation takes over. It may be combined only with Why.
	RotateKey string `json:"rotate_key,omitempty"`

	// DropS3Authority discards the authority of the S3 gateways. It may be combined only with Why.
	DropS3Authority bool `json:"drop_s3_authority,omitempty"`

	// Gateways may be combined only with Why. Only a member may send it.
	Gateways *GatewaysRequest `json:"gateways,omitempty"`

	// IfBucket may be combined with any request.
	IfBucket *BucketCondition `json:"if_bucket,omitempty"`

	// SeenEpoch is the epoch of the requester's layout, and may be combined with any request. A node that has an older
	// layout waits briefly for this epoch before it validates the request.
	SeenEpoch foci.Epoch `json:"seen_epoch,omitempty"`

	Bucket  *BucketRequest `json:"bucket,omitempty"`
	Recover *Recover       `json:"recover,omitempty"` // may be combined only with Why
	Why     string         `json:"why,omitempty"`     // the command, recorded in the layout's history
}

// CheckCombination fails if q has a change that must stand alone, beside another change. A node would ignore one of the two.
// The caller must have cleared the fields that may be combined with any request.
func (q *ChangeRequest) CheckCombination() error {
	rest := *q
	rest.Why = ""
	if q.Automatic != nil {
		rest.Conditional = nil
	}
	for _, c := range []struct {
		subject string
		alone   ChangeRequest
	}{
		{"a change of groups", ChangeRequest{Groups: q.Groups}},
		{"a change of the default erasure code", ChangeRequest{DefaultErasure: q.DefaultErasure}},
		{"a change of the default compression", ChangeRequest{DefaultCompression: q.DefaultCompression}},
		{"a change of the history limit", ChangeRequest{HistoryLimit: q.HistoryLimit}},
		{"a change of healing", ChangeRequest{Healing: q.Healing}},
		{"a change of a maintenance", ChangeRequest{Maintenance: q.Maintenance}},
		{"a change of the accepted risks", ChangeRequest{Risks: q.Risks}},
		{"a change of the revocations", ChangeRequest{Revocations: q.Revocations}},
		{"a switch of the placement", ChangeRequest{Automatic: q.Automatic}},
		{"the rotation of a key", ChangeRequest{RotateKey: q.RotateKey}},
		{"the replacement of the S3 authority", ChangeRequest{DropS3Authority: q.DropS3Authority}},
		{"a change of the settings of the S3 gateways", ChangeRequest{Gateways: q.Gateways}},
	} {
		if !reflect.ValueOf(c.alone).IsZero() && !reflect.DeepEqual(c.alone, rest) {
			return foci.Errorf(foci.Invalid, "%s cannot be combined with other changes", c.subject)
		}
	}
	return nil
}

// Settings returns the changes to buckets and quotas that q requests. It fails if q also requests other changes.
func (q *ChangeRequest) Settings() ([]layout.Setting, error) {
	only, settings := ChangeRequest{Why: q.Why, Batch: q.Batch}, q.Batch
	if len(q.Batch) == 0 {
		only.SetBucket, only.PrefixQuota = q.SetBucket, q.PrefixQuota
		settings = []layout.Setting{{Bucket: q.SetBucket, PrefixQuota: q.PrefixQuota}}
	}
	if !reflect.DeepEqual(*q, only) {
		return nil, foci.Errorf(foci.Invalid, "a change of bucket settings or quotas cannot be combined with other changes")
	}
	return settings, nil
}

// GatewaysRequest replaces the settings of the S3 gateways. It fails with PreconditionFailed unless the cluster's
// settings equal the Was field or the Next field.
type GatewaysRequest struct {
	Was  layout.Gateways `json:"was,omitzero"`
	Next layout.Gateways `json:"next"`
}

// BucketCondition makes a change fail with Conflict unless a bucket has certain settings.
type BucketCondition struct {
	Name string `json:"name"`
	Sum  string `json:"sum"` // Sum is the result of [layout.Layout.SettingsSum].
}

// ConditionalChange is a layout change that fails unless the layout has the given epoch.
type ConditionalChange struct {
	Epoch  foci.Epoch    `json:"epoch"`
	Change layout.Change `json:"change"`
}

// CheckEpoch fails if q is conditional and does not apply to the layout with the given epoch.
func (q *ChangeRequest) CheckEpoch(epoch foci.Epoch) error {
	switch c := q.Conditional; {
	case c == nil || c.Epoch == epoch:
		return nil
	case c.Epoch > epoch:
		return foci.Errorf(foci.NotReady, "the change is for the layout of epoch %d, but this node has only epoch %d", c.Epoch, epoch)
	default:
		return &foci.Error{
			Kind: foci.PreconditionFailed, Msg: fmt.Sprintf("the layout has changed from epoch %d to epoch %d since the change was planned", c.Epoch, epoch),
			Fix: "check the layout, and plan the change again",
		}
	}
}

// BucketRequest creates a bucket, or removes it.
type BucketRequest struct {
	Name         string               `json:"name"`
	Remove       bool                 `json:"remove,omitempty"`
	Groups       []foci.Group         `json:"groups,omitempty"`    // empty: keep the current groups
	HistoryLimit *layout.HistoryLimit `json:"retention,omitempty"` // nil: each node applies its own setting
	// FileSystem creates the bucket for a file system. In a removal, it must say whether the bucket holds one.
	FileSystem bool `json:"file_system,omitempty"`
	// Erasure is a code such as "4+2", "off" for replication, or empty for the default.
	Erasure     string `json:"erasure,omitempty"`
	AcceptLower bool   `json:"accept_lower,omitempty"` // AcceptLower confirms a code with one parity shard.
	// ErasureMinSize is the size above which the code applies to objects, or 0 for the default.
	ErasureMinSize int64 `json:"erasure_min_size,omitempty"`
	// Replicas replaces Groups in an automatic cluster.
	Replicas int `json:"replicas,omitempty"`
	// Compression is empty to use the default.
	Compression layout.Compression `json:"compression,omitempty"`
	// Settings holds the versioning, object lock, encryption and quota with which the bucket begins, or is nil.
	Settings *layout.BucketChange `json:"settings,omitempty"`
	// KeepPlacement leaves the name on its present groups and code; see [layout.NewBucket].
	KeepPlacement bool `json:"keep_placement,omitempty"`
	// Vacate creates no bucket, and excludes all other settings; see [layout.BucketEditor.Vacate].
	Vacate bool `json:"vacate,omitempty"`
	// Export creates the bucket as an export, and excludes all other settings.
	Export *layout.Export `json:"export,omitempty"`
	// IsExport reports whether the bucket to remove is an export.
	IsExport bool `json:"is_export,omitempty"`
}

// Recover asks a node to start a new lineage from its current layout. See [layout.KeeperEditor.Recover].
type Recover struct {
	Chosen bool `json:"chosen,omitempty"` // use this node's layout even if other nodes know a different one
}

// Recovery describes the effect of recovering the keepers.
type Recovery struct {
	From    foci.NodeID   `json:"from"` // the node whose layout starts the new lineage
	Base    foci.Epoch    `json:"base"` // the epoch of that layout before the recovery
	Keepers []foci.NodeID `json:"keepers"`
	Silent  []foci.NodeID `json:"silent,omitempty"` // nodes that could not be asked
}

// Change describes the actual or planned effect of a layout change.
type Change struct {
	Epoch        foci.Epoch        `json:"epoch"` // the epoch of the layout that contains the change
	Transfers    []layout.Transfer `json:"transfers"`
	HistoryLimit *HistoryLimitPlan `json:"retention,omitempty"`
	Recovery     *Recovery         `json:"recovery,omitempty"`
	Groups       json.RawMessage   `json:"groups,omitempty"` // Groups is a report.GroupPlan.
	Impact       json.RawMessage   `json:"impact,omitempty"` // Impact is a report.LayoutImpact, and is set only in a dry run.
	// Bucket is [ChangeRequest.IfBucket] with the bucket's settings after the change.
	Bucket *BucketCondition `json:"bucket,omitempty"`
}
