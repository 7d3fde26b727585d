package node

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// During and after a change of groups, a backend can hold records of a bucket that does not use the backend's group.
// A request's epoch does not rule out such a backend, because some operations keep their groups when they switch to
// a newer layout. This file enforces three rules:
//
//  1. Only the bucket's current groups report the state of an object, or list the bucket.
//  2. No request returns a leftover, which is a record that the backend's next sweep will drop.
//  3. A comparison uses set numbers only if the requester and the backend's index agree on them.

var errSweeping = &foci.Error{Kind: foci.Busy, Msg: "the backend is updating its index for a change of groups", RetryAfter: 50 * time.Millisecond}

// isSweepDue reports whether a change of groups has begun or ended since the backend's last sweep.
func isSweepDue(l *layout.Snapshot, b *store.Backend) bool {
	return l.Regrouped != 0 && b.Ranges().SweptAt() < l.Regrouped
}

// leftovers returns a function that reports whether a log of a backend in group g is a leftover. Call leftovers
// before reading the log, because the sweep may end in between.
func leftovers(l *layout.Snapshot, b *store.Backend, g foci.Group) func(wire.FetchReply) bool {
	if !isSweepDue(l, b) {
		return func(wire.FetchReply) bool { return false }
	}
	return func(log wire.FetchReply) bool {
		return len(log.Entries) > 0 && !usesGroup(l, log.Name.Bucket, g) && !l.Retains(g, log.Name.Bucket)
	}
}

// memberBackend is [replicaService.quorumBackend] for a request about one object. It also fails the request
// unless the object's bucket uses the target group.
func (rs *replicaService) memberBackend(in *mesh.Incoming, t *wire.Target, s *wire.Scope, id *foci.ID) *store.Backend {
	b := rs.quorumBackend(in, t, id)
	if b == nil || rs.refusesObject(in, b, t, s, id) {
		return nil
	}
	return b
}

// refusesObject applies [replicaService.refusesBucket] to the bucket of an object. If neither the request nor the
// backend knows the bucket, the request is served. That is safe, because the backend has no record of the object that
// could spread to other replicas. If the bucket does not use its group, the backend also refuses to store the missing
// records.
func (rs *replicaService) refusesObject(in *mesh.Incoming, b *store.Backend, t *wire.Target, s *wire.Scope, id *foci.ID) bool {
	l := rs.layout.Load()
	if l.Regrouped == 0 || l.StoresAllBuckets(t.Group) {
		return false
	}
	switch hasOnlyOwnBuckets := l.Regroup == nil && !isSweepDue(l, b); {
	case hasOnlyOwnBuckets && !s.Named():
		return false
	case s.Named():
		return rs.refusesBucket(in, t, s.UnverifiedBucket())
	}
	defer rs.backends.holdChannel(in, b).end()
	name, err := b.NameOf(*id)
	if err != nil {
		in.Fail(err)
		return true
	}
	return name.Bucket != "" && rs.refusesBucket(in, t, name.Bucket)
}

// refusesBucket fails a request if the bucket does not use the target group, and reports whether it did so. An
// empty name stands for the default groups.
func (rs *replicaService) refusesBucket(in *mesh.Incoming, t *wire.Target, bucket string) bool {
	switch l := rs.layout.Load(); {
	case l.Regrouped == 0 || usesGroup(l, bucket, t.Group):
		return false
	case t.Epoch < l.LastSwitch():
		failStale(in, l)
	default:
		in.Fail(&foci.Error{Kind: foci.NotReady, Msg: "group " + groupText(t.Group) + " does not serve the bucket", Fix: "repeat the request"})
	}
	return true
}

// asksSource reports whether a range move asks one of a bucket's sources for a version set. That source may
// have just left the bucket's quorums. Clients never name a backend in such a request.
func asksSource(l *layout.Snapshot, m *wire.VersionSet) bool {
	return !m.Backend.IsZero() && m.Named() && slices.Contains(l.SourcesOf(m.UnverifiedBucket()), m.Group)
}

// sweptBackend is [replicaService.completeBackend] for a request that names a set of groups.
func (rs *replicaService) sweptBackend(in *mesh.Incoming, t *wire.Target, ranges []ring.TokenRange) *store.Backend {
	b := rs.completeBackend(in, t, ranges)
	if b == nil || rs.refusesSets(in, t, b) {
		return nil
	}
	return b
}

// refusesSets fails a request whose set number may not match the backend's index, and reports whether it did so. Call
// it again after reading the index, because a change of groups may have begun to renumber the sets in the meantime.
func (rs *replicaService) refusesSets(in *mesh.Incoming, t *wire.Target, b *store.Backend) bool {
	switch l := rs.layout.Load(); {
	case t.Epoch < l.Regrouped:
		failStale(in, l)
	case b.Epoch() > l.Epoch:
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "this node is adopting a newer layout", RetryAfter: adoptionRetry})
	case isSweepDue(l, b):
		in.Fail(errSweeping)
	default:
		return false
	}
	return true
}

// interruptAwaits ends the waiting requests at each stage of a change of groups. The groups that a client has
// asked may not receive the next write.
func (rs *replicaService) interruptAwaits() {
	l := rs.layout.Load()
	if l == nil {
		return
	}
	stage := l.Regrouped
	if l.Regroup != nil {
		stage = l.Regroup.Since
	}
	if rs.interrupted.Swap(uint64(stage)) != uint64(stage) {
		rs.awaiting.EndAll()
	}
}
