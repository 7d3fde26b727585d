package bucketlayout

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// GroupOptions are the options for starting or canceling a change of groups.
type GroupOptions struct {
	// DryRun returns the plan and changes nothing. A lack of space or a lower redundancy is then reported in the plan,
	// and is not an error.
	DryRun bool
	// AcceptLowerRedundancy confirms a change whose result has fewer replicas or survives fewer failures.
	AcceptLowerRedundancy bool
	Why                   string // Why is a reason of up to 200 bytes, which is recorded in the layout history.
	// ErasureMinSize, for [SetErasure], is the size in bytes above which objects are stored as shards. Smaller objects
	// have a full copy in every group. It ranges from 16 KiB to 256 KiB. Zero keeps the bucket's current setting. A
	// file system must use the default.
	ErasureMinSize int64
	// AcceptMoreReplicas, for [SetDefaultErasure], confirms an increase in the default number of replicas of an
	// automatic cluster.
	AcceptMoreReplicas bool
	// BestTolerance, for [SetReplicas] without a bucket, spreads all data over the present hardware as safely as
	// possible. The data then moves in the background, and healing changes the number of replicas. Without
	// BestTolerance, Foci does not raise a failure tolerance if doing so would cost more than a tenth of the usable
	// space.
	BestTolerance bool
}

// GroupChange describes a running change of groups, which adds or removes one group at a time, or a running conversion.
type GroupChange struct {
	Bucket string       `json:"bucket,omitempty"` // Bucket is empty for the default groups.
	From   []foci.Group `json:"from"`
	Target []foci.Group `json:"target"`
	Groups []foci.Group `json:"groups"`           // Groups lists the groups that currently form the quorums.
	Absent []foci.Group `json:"absent,omitempty"` // Absent lists the failed groups, for which the change does not wait.
	// Erasure is the code that a conversion leads to, or [client.ErasureOff]. It is empty in any other change.
	Erasure string `json:"erasure,omitempty"`
	// Automatic reports that Foci has chosen the groups, so that only their number matters.
	Automatic bool `json:"automatic,omitempty"`
	// Stage is "copy", "catch-up", "merge" or "inherit" while the groups change. In a conversion it can also be "shrink",
	// while full copies become shards, "expand" for the opposite, or "recode" while shards get another code.
	Stage string `json:"stage"`
	// Backends lists the backends that work in this stage, except those of absent groups.
	Backends []report.GroupWork `json:"backends"`
	// ConvertedBytes and TotalBytes measure a whole "shrink" or "recode" stage. They count the data once for each target
	// group, and are zero in the other stages.
	ConvertedBytes int64 `json:"converted_bytes,omitempty"`
	TotalBytes     int64 `json:"total_bytes,omitempty"`
	// Forbidden says why compliance retention forbids the next step, or is empty. The change continues when the retention has
	// ended. Reversal is then the command that takes the change back.
	Forbidden string `json:"forbidden,omitempty"`
	Reversal  string `json:"reversal,omitempty"`
}

// ChangeGroups moves a bucket to the given groups while it serves requests. An empty bucket name changes the
// default groups, and moves all buckets that use them. ChangeGroups requires administrator rights and a majority
// of the keepers. It returns once the change has started; see [WaitForGroups].
//
// A removed bucket keeps its groups in use, so ChangeGroups can move such a bucket too.
//
// All backends of the given groups must work. Groups that leave may be down. The call is safe to repeat. After a
// repeated call, the running change does not wait for the groups that have failed since the change began.
//
// ChangeGroups fails with NotFound if the bucket does not exist, with TooLarge if the data does not fit, and with
// PreconditionFailed if the change needs [GroupOptions.AcceptLowerRedundancy]. It fails with Denied if the change
// would lower the redundancy of a bucket under compliance retention.
func ChangeGroups(ctx context.Context, c *client.Client, bucket string, groups []foci.Group, o GroupOptions) (*report.GroupPlan, error) {
	if err := requireMovable(ctx, c, bucket); err != nil {
		return nil, err
	}
	return requestGroups(ctx, c, &status.GroupsRequest{Bucket: bucket, Target: groups}, o)
}

// DefaultReplicas makes [SetReplicas] return a bucket to the cluster's default replicas.
const DefaultReplicas = layout.DefaultReplicas

// SetReplicas changes a bucket's number of replicas in a cluster with automatic placement. The cluster needs one disk
// for each replica. The bucket loses its erasure code, and keeps its number of replicas when the default changes.
//
// An empty bucket name changes the default replicas, which also apply to the users and the settings. If the cluster has
// too few disks, it adds the remaining replicas as it grows. In all other respects, SetReplicas is like [ChangeGroups].
func SetReplicas(ctx context.Context, c *client.Client, bucket string, replicas int, o GroupOptions) (*report.GroupPlan, error) {
	if replicas == 0 {
		return nil, foci.Errorf(foci.Invalid, "0 replicas, want 1 to %d", foci.MaxGroups)
	}
	if err := requireMovable(ctx, c, bucket); err != nil {
		return nil, err
	}
	return requestGroups(ctx, c, &status.GroupsRequest{Bucket: bucket, Replicas: replicas}, o)
}

// requireMovable fails for an unknown bucket. It accepts the empty name, [DefaultBucket], any name with an entry in the
// layout, and the name of any existing bucket.
func requireMovable(ctx context.Context, c *client.Client, bucket string) error {
	if b := peer.Of(c).Layout().Buckets[bucket]; bucket == "" || bucket == DefaultBucket || b.Removed || b.Implicit {
		return nil
	}
	if err := rights.ValidateUserBucket(bucket); err != nil {
		return err
	}
	return requireBucket(ctx, c, bucket)
}

// CancelGroupChange makes the running change return to its original groups. A group that has already left does not
// return if it is down. It fails with NotFound if no change is running, and otherwise like [ChangeGroups].
func CancelGroupChange(ctx context.Context, c *client.Client, o GroupOptions) (*report.GroupPlan, error) {
	return requestGroups(ctx, c, &status.GroupsRequest{Cancel: true}, o)
}

func requestGroups(ctx context.Context, c *client.Client, q *status.GroupsRequest, o GroupOptions) (*report.GroupPlan, error) {
	p := peer.Of(c)
	if err := erasure.CheckMinSize(o.ErasureMinSize); o.ErasureMinSize != 0 && err != nil {
		return nil, err
	}
	q.AcceptLower, q.ErasureMinSize, q.MinEpoch = o.AcceptLowerRedundancy, o.ErasureMinSize, p.Layout().Epoch
	q.BestTolerance = o.BestTolerance
	var done *status.Change
	err := p.AnyNode(func(n foci.NodeID) (err error) {
		done, err = peer.OptionsOf(c).Watch.ChangeLayout(ctx, p, n, &status.ChangeRequest{Groups: q, Why: cmp.Or(o.Why, peer.DefaultWhy)}, o.DryRun)
		return err
	})
	if err != nil {
		return nil, err
	}
	plan := new(report.GroupPlan)
	if err := json.Unmarshal(done.Groups, plan); err != nil {
		return nil, foci.Errorf(foci.Protocol, "invalid response to a change of groups: %w", err)
	}
	if !o.DryRun {
		p.AwaitConnected(ctx, plan.Epoch)
	}
	return plan, nil
}

// groupPolls spaces the polls of [WaitForGroups].
var groupPolls = backoff.Policy{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// WaitForGroups waits until a change of groups or a conversion has finished. It uses only the plan's Epoch, Bucket,
// Target and Erasure. It fails with Conflict if the change is canceled. If ctx ends, the change continues in the background.
//
// WaitForGroups keeps polling while nodes are down. After each poll it calls progress, unless that is nil, with
// either the state of the change or the error of the poll.
func WaitForGroups(ctx context.Context, c *client.Client, p *report.GroupPlan, progress func(*GroupChange, error)) error {
	conversion := conversionWait{plan: p, progress: progress, goals: make(map[foci.BackendID]int64)}
	for attempt := 0; ; attempt++ {
		l, _, err := FetchLayout(ctx, c)
		switch kind := foci.KindOf(err); {
		case ctx.Err() != nil:
			return foci.Errorf(foci.Canceled, "stopped waiting: %w; the change of groups continues in the background", context.Cause(ctx))
		case err != nil && (kind == foci.Denied || kind == foci.Invalid || kind == foci.Protocol || kind == foci.Closed && !peer.Answered(err)):
			return err
		case err != nil && progress != nil:
			progress(nil, err)
		case err != nil, l.Epoch < p.Epoch:
		case p.Erasure != "":
			if done, err := conversion.poll(ctx, c, l); done {
				return err
			}
		case l.Regroup == nil || l.Regrouped > p.Epoch || l.Regroup.Bucket != p.Bucket || !slices.Equal(l.Regroup.Target, p.Target):
			return confirmGroups(ctx, c, l, p)
		case progress != nil:
			progress(RunningChange(ctx, c, l), nil)
		}
		wait.For(ctx, groupPolls.Delay(attempt))
	}
}

// confirmGroups returns the outcome of a change that has ended by layout l.
func confirmGroups(ctx context.Context, c *client.Client, l *layout.Snapshot, p *report.GroupPlan) error {
	self := peer.Of(c)
	groups := l.GroupsOf(p.Bucket)
	if r := l.RegroupOf(p.Bucket); r != nil && l.Regrouped > p.Epoch {
		groups = r.From // The next change has already begun.
	} else if r != nil {
		groups = r.Target
	}
	if !slices.Equal(slices.Sorted(slices.Values(groups)), p.Target) {
		return &foci.Error{
			Kind: foci.Conflict, Where: layout.RegroupSubject(p.Bucket), Fix: "see the later changes", Command: "foci layout history",
			Msg: "the change to groups " + layout.GroupList(p.Target) + " was canceled or replaced",
		}
	}
	self.AwaitConnected(ctx, l.Epoch)
	return self.AwaitLayout(ctx, l.Epoch, self.Now()+time.Minute)
}

// BucketGroupChange describes a bucket's change of groups or conversion according to the client's layout. It
// returns nil if there is none. Unlike [Layout], it needs no rights.
func BucketGroupChange(ctx context.Context, c *client.Client, bucket string) *GroupChange {
	l := peer.Of(c).Layout()
	if l.RegroupOf(bucket) != nil {
		return RunningChange(ctx, c, l)
	}
	if all := Conversions(ctx, c, l, []string{bucket}); len(all) > 0 {
		return &all[0]
	}
	return nil
}

// RunningChange describes the layout's change of groups with the progress that the nodes report, or returns nil.
func RunningChange(ctx context.Context, c *client.Client, l *layout.Snapshot) *GroupChange {
	r := l.Regroup
	if r == nil {
		return nil
	}
	out := &GroupChange{
		Bucket: r.Bucket, From: slices.Clone(r.From), Target: slices.Clone(r.Target), Groups: slices.Clone(r.Groups),
		Absent: slices.Clone(r.Absent), Stage: string(r.Stage), Backends: []report.GroupWork{}, Automatic: !l.IsPinned(r.Bucket),
	}
	if l.SchemeOf(r.Bucket) != nil {
		out.Erasure = l.TargetOf(r.Bucket).Erasure()
	}
	works := func(b *layout.Backend) bool {
		return slices.Contains(r.Workers(), b.Group) && !r.IsAbsent(b.Group, b.ID) && !l.IsUnused(b)
	}
	nodes := slices.DeleteFunc(slices.Clone(l.Nodes), func(n layout.Node) bool { return !slices.ContainsFunc(l.BackendsOf(n.ID), works) })
	reports := make(map[foci.NodeID]*report.NodeReport)
	for _, p := range peer.Ask[report.NodeReport](ctx, c, l, nodes, status.AskNode) {
		reports[p.ID] = p.Is
	}
	for i := range l.Backends {
		if b := &l.Backends[i]; works(b) {
			w := groupWorkOf(l, b, reports[b.Node])
			out.Backends = append(out.Backends, w)
			if w.Forbidden != "" && w.Stuck {
				out.Forbidden, out.Reversal = w.Forbidden, l.ReversalCommand(r.Bucket)
			}
		}
	}
	return out
}

// groupWorkOf returns a backend's progress. The report is nil if the backend's node did not respond.
func groupWorkOf(l *layout.Snapshot, b *layout.Backend, n *report.NodeReport) (w report.GroupWork) {
	failure := "the node does not respond"
	if n != nil {
		failure = ""
		if i := slices.IndexFunc(n.GroupWork, func(w report.GroupWork) bool { return w.Backend == b.ID }); i >= 0 {
			w = n.GroupWork[i]
		}
		if i := slices.IndexFunc(n.Backends, func(r report.BackendReport) bool { return r.ID == b.ID }); i >= 0 {
			failure = cmp.Or(n.Backends[i].NotReady, n.Backends[i].ReadOnly)
		}
	}
	w.Backend, w.Group, w.Node = b.ID, b.Group, peer.NodeName(l, b.Node)
	switch {
	case !l.HasRegroupWork(b):
		w.Done, w.Fraction, w.Why, w.Stuck = true, 1, "", false
	case failure != "":
		w.Why, w.Stuck = failure, true
	case n.Epoch < l.Regroup.Since: // The report describes an earlier stage.
		w.Fraction, w.Why, w.Stuck = 0, "", false
	case l.MoveTo(b.ID) != nil:
		w.Why = cmp.Or(w.Why, "the backend must first finish its refill or move")
	}
	return w
}
