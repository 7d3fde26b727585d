package bucketlayout

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// HistoryChange is a change to a bucket's [client.Retention]. A nil field leaves that limit unchanged.
type HistoryChange struct {
	Versions *int
	Age      *time.Duration
	// AcceptDeletion confirms a change for which [HistoryPlan.Deletes] is true. Without AcceptDeletion, such a
	// change fails with PreconditionFailed.
	AcceptDeletion bool
	DryRun         bool   // DryRun returns the plan and changes nothing.
	Why            string // Why is a reason of up to 200 bytes, which is recorded in the layout history.
}

// HistoryPlan is the effect of a [HistoryChange].
type HistoryPlan struct {
	Bucket string           `json:"bucket"`
	From   client.Retention `json:"from"`
	To     client.Retention `json:"to"`
	// Inherited reports that the bucket had no history limit of its own. In that case, the field From holds the highest
	// limits among the bucket's nodes.
	Inherited bool `json:"inherited"`
	// Uneven reports that those nodes have different limits. History that has expired on any node is deleted.
	Uneven bool `json:"uneven"`
	// Deletes reports that the change lets retained history expire.
	Deletes bool `json:"deletes"`
}

// SetBucketHistory changes the history limit of an existing bucket, which may have objects. Current content, the
// versions of a versioned bucket and object locks are not affected. A higher history limit does not bring back
// expired history.
//
// SetBucketHistory needs administrator rights. A higher limit, and the first limit
// of a bucket, also need all of the bucket's nodes to be up. After OutcomeUnknown, repeat the call.
func SetBucketHistory(ctx context.Context, c *client.Client, name string, h HistoryChange) (*HistoryPlan, error) {
	if err := rights.ValidateUserBucket(name); err != nil {
		return nil, err
	}
	if h.Versions == nil && h.Age == nil {
		return nil, foci.Errorf(foci.Invalid, "bucket %s: nothing to change: specify a number of versions or an age", name)
	}
	if err := requireBucket(ctx, c, name); err != nil {
		return nil, err
	}
	q := status.HistoryLimitRequest{Bucket: name, Versions: h.Versions, Age: h.Age, AcceptDeletion: h.AcceptDeletion}
	p, err := peer.Of(c).SetHistoryLimit(ctx, &q, cmp.Or(h.Why, peer.DefaultWhy), h.DryRun, peer.OptionsOf(c).Watch)
	if err != nil {
		return nil, err
	}
	return &HistoryPlan{Bucket: name, From: client.Retention(p.From), To: client.Retention(p.To), Inherited: p.Inherited, Uneven: p.Uneven, Deletes: p.Deletes()}, nil
}
