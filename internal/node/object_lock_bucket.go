package node

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// confirmObjectLocks completes the changes that have enabled object lock. It waits until every node of each
// bucket has that layout, because a single node with an older layout would accept any erasure, and repair
// would spread the erasure. It returns the layout in which versions can be locked.
func (ls *layoutService) confirmObjectLocks(ctx context.Context, changes []*layout.BucketChange, enabled *layout.Layout) (*layout.Layout, error) {
	var pending []string
	for _, c := range changes {
		if c.ObjectLock != nil && enabled.Buckets[c.Name].ObjectLock.Pending {
			pending = append(pending, c.Name)
		}
	}
	if len(pending) == 0 {
		return enabled, nil
	}
	if err := ls.peer.Load().AwaitAllOwners(ctx, pending, enabled.Epoch); err != nil {
		return nil, err
	}
	why := "all nodes enforce the object lock of bucket " + pending[0]
	if len(pending) > 1 {
		why += " and others"
	}
	return ls.changeLayout(ctx, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		if l.LastSwitch() > enabled.Epoch {
			return nil, errBucketChanged
		}
		return l.EditBuckets().ConfirmObjectLock(pending...)
	})
}

// resumeObjectLocks confirms the object locks that an interrupted request or a creation has left pending.
func (ls *layoutService) resumeObjectLocks(ctx context.Context, l *layout.Snapshot) {
	if !l.HasObjectLock() {
		return
	}
	var changes []*layout.BucketChange
	for name, b := range l.Buckets {
		if b.ObjectLock.Pending {
			changes = append(changes, &layout.BucketChange{Name: name, ObjectLock: new(b.ObjectLock)})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout) // A node that is down must not delay the keeper's other work.
	defer cancel()
	if _, err := ls.confirmObjectLocks(ctx, changes, l.Layout); err != nil {
		ls.log.Debug("an object lock cannot be confirmed yet", "err", err)
	}
}

var errBucketChanged = &foci.Error{Kind: foci.Busy, Msg: "another layout change has intervened", Fix: "try again", RetryAfter: 50 * time.Millisecond}

// removeLockedBucket removes a bucket with object lock. Removal ends the protection, so the node does not
// rely on the client's check that the bucket is empty. It closes the bucket to new versions, checks the
// replicas, and then either removes the bucket or opens it again.
func (ls *layoutService) removeLockedBucket(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	name := q.Bucket.Name
	if err := ls.layout.Load().CheckRemoval(name, q.Bucket.FileSystem); err != nil {
		return nil, err
	}
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := ls.requireNoVersions(ctx, name); err != nil { // Do not disturb the writers of a bucket that is in use.
		return nil, err
	}
	closed, err := ls.changeLayout(ctx, commit, "bucket "+name+" is closed for its removal", func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditBuckets().CloseBucket(name, true) })
	if err != nil {
		return nil, err
	}
	if !commit {
		return describeChange(closed), nil
	}
	p, next := ls.peer.Load(), closed
	if err = p.AwaitLayout(ctx, closed.Epoch, p.Now()+changeTimeout); err == nil {
		err = ls.requireNoVersions(ctx, name)
	}
	if err == nil {
		next, err = ls.changeLayout(ctx, true, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
			if l.LastSwitch() > closed.Epoch { // The bucket may have been open to new versions in between.
				return nil, errBucketChanged
			}
			return l.EditBuckets().RemoveBucket(name)
		})
	}
	if err != nil {
		ls.reopenBucket(name)
		return nil, err
	}
	return describeChange(next), nil
}

func (ls *layoutService) reopenBucket(name string) {
	ctx, cancel := context.WithTimeout(ls.running, changeTimeout)
	defer cancel()
	_, err := ls.changeLayout(ctx, true, "bucket "+name+" is not removed", func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditBuckets().CloseBucket(name, false) })
	if err != nil && foci.KindOf(err) != foci.NotFound {
		ls.log.Warn("a bucket refuses new versions after a failed removal: set its object lock again", "bucket", name, "err", err)
	}
}

const (
	emptyChecks     = 5 // The last deletions may still be on their way to some replicas.
	emptyCheckPause = 200 * time.Millisecond
	usageTimeout    = 3 * time.Second
)

// requireNoVersions fails unless, in every token range, a quorum of the owners holds no version of any object. Every
// acknowledged version is on one of those owners.
func (ls *layoutService) requireNoVersions(ctx context.Context, name string) error {
	for range emptyChecks {
		l := ls.layout.Load()
		groups := l.GroupsOf(name)
		ask := func(ctx context.Context, o ring.Member, _ ring.Coverage) (_ struct{}, err error) {
			if !ls.isEmptyOn(ctx, l.Epoch, &layout.Backend{ID: o.Backend, Group: o.Group}, name) {
				err = foci.Errorf(foci.Invalid, "the backend may have versions")
			}
			return struct{}{}, err
		}
		if _, err := peer.AskOwners(ctx, l.Quorum(groups, foci.Quorum.Need(len(groups))), false, ask); err == nil {
			return nil
		}
		wait.For(ctx, emptyCheckPause)
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: "bucket " + name, Msg: "cannot be removed: the bucket has object lock, and too few groups confirm that it has no versions",
		Fix: "delete all versions, and run foci node ls to see which nodes are down",
	}
}

// isEmptyOn reports whether a backend confirms that it holds no version of a bucket.
func (ls *layoutService) isEmptyOn(ctx context.Context, epoch foci.Epoch, b *layout.Backend, bucket string) bool {
	reply := ls.usageOn(ctx, epoch, b, bucket)
	return reply != nil && !slices.ContainsFunc(reply.Buckets, func(u wire.BucketUsage) bool { return u.Usage.Objects != 0 || u.Usage.Versions != 0 })
}

func (ls *layoutService) isLocked(bucket string) bool {
	l := ls.layout.Load()
	return l != nil && l.IsLocked(bucket)
}

// usageOn returns a backend's counters of some or all buckets, or nil if the backend does not report them.
func (ls *layoutService) usageOn(ctx context.Context, epoch foci.Epoch, b *layout.Backend, buckets ...string) *wire.UsageReply {
	p := ls.peer.Load()
	q := &wire.Usage{Target: wire.Target{Epoch: epoch, Group: b.Group, Backend: b.ID}, Buckets: buckets}
	msg, _, err := p.Call(ctx, q, foci.Reg, p.Now()+usageTimeout)
	if reply, ok := msg.(*wire.UsageReply); ok && err == nil {
		return reply
	}
	return nil
}

// checkMayAddNodes refuses new nodes from a member that is not in the layout, if the cluster has object
// lock. Such a member could add itself, and replicas would then trust its repairs. As a relay, it could
// claim any requester.
func (ls *layoutService) checkMayAddNodes(from *mesh.Identity, q *status.ChangeRequest) error {
	l := ls.layout.Load()
	outside := func(who rights.Principal) bool {
		return who.IsNode() && !slices.ContainsFunc(l.Nodes, func(n layout.Node) bool { return rights.Node(n.ID) == who })
	}
	if len(q.AddNodes) == 0 || l == nil || !l.HasObjectLock() || !outside(from.Principal) && !outside(from.Relay) {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Err: foci.Cause(foci.ErrLocked),
		Msg: "the cluster has a bucket with object lock, so a member outside the layout may not add nodes", Fix: "connect to a storage node with the credential of an administrator",
	}
}

// checkGiveUp refuses to give up a working backend in a cluster with object lock, because that discards
// the copies of locked versions that have not been moved yet.
func (ls *layoutService) checkGiveUp(ctx context.Context, id foci.BackendID) error {
	l := ls.layout.Load()
	if l == nil || !l.HasObjectLock() || l.Backend(id) == nil || ls.usageOn(ctx, l.Epoch, l.Backend(id)) == nil {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Where: "backend " + id.Short(), Err: foci.Cause(foci.ErrLocked),
		Msg: "cannot be given up: the backend still responds, and the cluster has a bucket with object lock", Fix: "wait until its data has moved, or stop its node first",
	}
}
