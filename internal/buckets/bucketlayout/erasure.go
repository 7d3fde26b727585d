package bucketlayout

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// DefaultBucket stands for all buckets with the default redundancy in a [report.GroupPlan], a [GroupChange] and [SetErasure].
const DefaultBucket = layout.DefaultBucket

// DefaultErasure is the erasure code that a cluster gives to new buckets.
type DefaultErasure struct {
	Code   string       `json:"code"`
	Groups []foci.Group `json:"groups"`
}

// SetErasure converts a bucket to an erasure code such as "4+2", or back to replication if the code is [client.ErasureOff].
// The bucket serves requests meanwhile, and its versions, ETags and locks do not change. SetErasure returns once the
// conversion has started; see [WaitForGroups].
//
// A code needs one group for each shard. With ErasureOff, the groups must be among the bucket's current groups, and
// each of them stores a replica afterwards. If the groups argument is empty, the bucket normally keeps its groups. If
// the code needs every group of the cluster, the bucket gets all groups. With automatic placement, leave groups empty:
// a code then needs one disk for each shard, and ErasureOff returns to the default replicas.
//
// To change only [GroupOptions.ErasureMinSize], pass the bucket's current code. Existing objects then convert in the
// background.
//
// A coded bucket converts to another code in place, and needs little free space. Its groups may grow or
// shrink with the code, but replacing a group needs a conversion to replication first.
//
// The name [DefaultBucket] converts all buckets that have the default redundancy at once, and makes the result the default.
//
// The call is safe to repeat, and the opposite call reverses a running conversion.
// The errors are those of [ChangeGroups]. A code with
// one parity shard needs [GroupOptions.AcceptLowerRedundancy].
func SetErasure(ctx context.Context, c *client.Client, bucket, code string, groups []foci.Group, o GroupOptions) (*report.GroupPlan, error) {
	if code == "" {
		return nil, &foci.Error{Kind: foci.Invalid, Where: "bucket " + foci.Clip(bucket), Msg: "the erasure code is empty", Fix: "give a code such as 4+2, or off"}
	}
	if err := requireMovable(ctx, c, bucket); err != nil {
		return nil, err
	}
	return requestGroups(ctx, c, &status.GroupsRequest{Bucket: bucket, Target: groups, Erasure: code}, o)
}

// SetDefaultErasure sets the erasure code and the groups of the buckets that are created from now on.
// [client.ErasureOff] removes the default. If groups is empty, the default groups are used, unless the code needs every
// group of the cluster. Existing buckets do not change. A bucket that is created implicitly, by the put of its first
// object, gets the new default only once all backends have reported their existing buckets. SetDefaultErasure waits a
// few seconds for those reports.
//
// With automatic placement, leave groups empty. The default number of replicas then rises until the records of users
// and settings survive as many failures as the code does. Such an increase needs [GroupOptions.AcceptMoreReplicas].
//
// SetDefaultErasure requires administrator rights and a majority of the keepers. A code with one parity shard needs
// [GroupOptions.AcceptLowerRedundancy].
func SetDefaultErasure(ctx context.Context, c *client.Client, code string, groups []foci.Group, o GroupOptions) error {
	p := peer.Of(c)
	if o.ErasureMinSize != 0 {
		return &foci.Error{Kind: foci.Invalid, Msg: "the default erasure code has no minimum size", Fix: "set the minimum size for each bucket"}
	}
	q := &status.DefaultErasureRequest{Code: code, Groups: groups, AcceptLower: o.AcceptLowerRedundancy, AcceptMore: o.AcceptMoreReplicas}
	var done *status.Change
	err := p.AnyNode(func(n foci.NodeID) (err error) {
		done, err = peer.OptionsOf(c).Watch.ChangeLayout(ctx, p, n, &status.ChangeRequest{DefaultErasure: q, Why: cmp.Or(o.Why, peer.DefaultWhy)}, o.DryRun)
		return err
	})
	if err != nil || o.DryRun {
		return err
	}
	if err := p.AwaitLayout(ctx, done.Epoch, p.Now()+layoutTimeout); err != nil {
		return err
	}
	l := p.Layout()
	for until := p.Now() + renewalWait; l.MayRenewDefault() && p.AwaitLayout(ctx, l.Epoch+1, until) == nil; {
		l = p.Layout()
	}
	p.AwaitConnected(ctx, l.Epoch)
	return nil
}

// renewalWait limits how long [SetDefaultErasure] waits for the backends to report their buckets.
const renewalWait = 3 * time.Second

// DefaultErasureOf returns the erasure code of new buckets according to the client's layout, or nil if new buckets are replicated.
func DefaultErasureOf(c *client.Client) *DefaultErasure { return DefaultErasureIn(peer.Of(c).Layout()) }

// DefaultErasureIn is like [DefaultErasureOf] for a given layout.
func DefaultErasureIn(l *layout.Snapshot) *DefaultErasure {
	if p := l.DefaultErasure; p != nil {
		return &DefaultErasure{Code: p.Code.String(), Groups: slices.Clone(p.Groups)}
	}
	return nil
}
