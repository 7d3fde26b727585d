package node

import (
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node/antientropy"
	"github.com/foci-store/foci/internal/node/chunkgc"
	"github.com/foci-store/foci/internal/node/coder"
	"github.com/foci-store/foci/internal/node/watchlist"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// replicaService serves the requests that read, write and compare replicas. Its handlers are in
// get.go, put.go and repair.go. This file finds the backend for a request.
type replicaService struct {
	*env
	backends  *backendSet
	guard     *quorumGuard
	slow      *slowRequests
	hints     *hintDelivery
	evidence  *evidenceFinder
	collector *chunkgc.Collector
	coder     *coder.Coder
	quotas    *quotaGuard
	repairer  *antientropy.Repairer

	awaiting    *watchlist.List // requests of clients that wait for an object to change
	interrupted atomic.Uint64   // interrupted is the epoch of the stage for which interruptAwaits last ended those requests.
	readRepairs *slots          // one slot per read repair done for a reader
	refRepairs  *slots          // refRepairs is like readRepairs, for reference records.
	lockChecks  *slots          // one slot per operation on lock records
	witnesses   *slots          // one slot per record that waits for its witness
	spreads     *slots          // one slot per chunk that the node stores in all groups
	decodes     *slots          // one slot per read that the node decodes

	polled polledRecords

	// raising deduplicates concurrent writes of the same witness. All of the node's replicas of a record need that
	// write at about the same time.
	raising singleflight.Group

	joining sync.Mutex                   // joining is never held with another lock.
	joined  repair.Joined[readRepairKey] // guarded by joining
}

// quorumBackend is [replicaService.backend] for requests whose responses count towards a quorum, such as gets, puts
// and listings. It also fails the request if the node's clock is skewed, or if the backend's
// directory may have been replaced or rolled back.
func (rs *replicaService) quorumBackend(in *mesh.Incoming, t *wire.Target, id *foci.ID) *store.Backend {
	b := rs.partialBackend(in, t, id)
	if b != nil && id == nil && !rs.layout.Load().InSync(b.ID(), allTokens) { // a listing
		in.Fail(errMerging)
		return nil
	}
	return b
}

// partialBackend is like [replicaService.quorumBackend], but lets a merging backend serve a request for the whole
// backend. The requester always knows which ranges are merging, because a request that was planned before those ranges
// changed owners is rejected as stale.
func (rs *replicaService) partialBackend(in *mesh.Incoming, t *wire.Target, id *foci.ID) *store.Backend {
	if a := rs.guard.skew.Load(); a != nil {
		in.Fail(a.Err())
		return nil
	}
	b := rs.backend(in, t, id)
	if b == nil {
		return nil
	}
	if err := rs.backends.detector.Refusal(b.ID()); err != nil {
		in.Fail(err)
		return nil
	}
	return b
}

// admitsWrite records that a backend is about to acknowledge a client's write. If the backend is out of quorum,
// admitsWrite fails the request instead.
func (rs *replicaService) admitsWrite(in *mesh.Incoming, b *store.Backend) bool {
	err := rs.backends.detector.AdmitWrite(b.ID())
	if err != nil {
		in.Fail(err)
	}
	return err == nil
}

// adoptionRetry is the first delay for a request that arrives while the node adopts a layout. An adoption takes a
// few fsyncs, and a change of groups causes many adoptions. The requester backs off further by itself.
const adoptionRetry = 5 * time.Millisecond

var allTokens = []ring.TokenRange{{First: 0, Last: math.MaxUint64}}

// errMerging is the error of a new owner that has not received all of its token range yet. Either the
// other replicas form a quorum, or the sender retries.
var errMerging = &foci.Error{Kind: foci.Busy, Msg: "the backend is taking over this token range and has not copied all of it yet", RetryAfter: 100 * time.Millisecond}

// completeBackend is [replicaService.backend] for replica comparisons. It also fails the request unless the backend is
// known to be complete in the given token ranges, because other replicas must not synchronize with
// an incomplete backend.
func (rs *replicaService) completeBackend(in *mesh.Incoming, t *wire.Target, ranges []ring.TokenRange) *store.Backend {
	b := rs.backend(in, t, nil)
	if b == nil {
		return nil
	}
	if err := b.LogDamage(); err != nil { // Otherwise a request for the digest sums would get Busy until it times out.
		in.Fail(err)
		return nil
	}
	if !rs.layout.Load().InSync(t.Backend, ranges) {
		in.Fail(errMerging)
		return nil
	}
	if err := rs.backends.detector.Refusal(b.ID()); err != nil {
		in.Fail(err)
		return nil
	}
	return b
}

// backend returns the backend that serves a target. If no backend can serve the target, it fails the request and
// returns nil.
//
// A request fails with StaleLayout if its ids have changed owners since its epoch; changes
// elsewhere on the ring do not matter. A request from a newer epoch fails with Busy, and the node
// fetches that layout.
func (rs *replicaService) backend(in *mesh.Incoming, t *wire.Target, id *foci.ID) *store.Backend {
	s := rs.layout.Load()
	if s == nil {
		in.Fail(&foci.Error{Kind: foci.NotReady, Msg: "this node has no layout", Fix: startup.LayoutRemedy(rs.cfg.Dir)})
		return nil
	}
	if p := rs.guard.diverged.Load(); p != nil && t.Epoch <= max(s.Epoch, p.other) { // a later epoch may end the divergence
		in.Fail(p.err)
		return nil
	}
	since := s.LastSwitch()
	if id != nil {
		since = s.OwnedSince(id.Prefix())
	}
	switch {
	case t.Epoch < max(since, 1):
		failStale(in, s)
		return nil
	case t.Epoch > s.Epoch:
		if err := rs.nodeDir.Refusal(); err != nil { // the newer layout cannot be saved
			in.Fail(err)
			return nil
		}
		rs.fetchLayout()
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "this node is fetching the newer layout", RetryAfter: adoptionRetry})
		return nil
	case id != nil && s.Merging(t.Group, id.Prefix()):
		in.Fail(errMerging)
		return nil
	}
	which := t.Backend
	if id != nil {
		which, _, _ = s.Owner(t.Group, *id)
	}
	return rs.usableBackend(in, which, t.Group, s)
}

// failStale makes the requester fetch layout s.
func failStale(in *mesh.Incoming, s *layout.Snapshot) {
	in.FailWith(&wire.Error{Kind: foci.StaleLayout, Epoch: s.Epoch, Text: "the request uses an outdated layout: this node has epoch " + strconv.FormatUint(uint64(s.Epoch), 10)})
}

// usableBackend returns a backend that can serve a request under layout s, or fails the request.
func (rs *replicaService) usableBackend(in *mesh.Incoming, which foci.BackendID, g foci.Group, s *layout.Snapshot) *store.Backend {
	b := rs.backends.find(which)
	if b.Backend == nil {
		in.Fail(foci.Errorf(foci.NotReady, "backend %v of group %d is not served by this node", which, g))
		return nil
	}
	if err := b.disk.Refusal(); err != nil {
		in.Fail(err)
		return nil
	}
	if e := max(b.Epoch(), foci.Epoch(rs.guard.diskEpoch.Load())); e > s.Epoch {
		// The node is adopting a newer layout, or it adopted one earlier and has since lost it. The epochs of the
		// node's other disks count too, because the lost layout may have removed this disk, which would then return
		// outdated objects.
		rs.fetchLayout()
		err := olderLayoutError(foci.Busy, s.Epoch, e)
		err.Where, err.RetryAfter = "backend "+which.Short(), adoptionRetry
		in.Fail(err)
		return nil
	}
	rs.slow.bind(in, b)
	return b.Backend
}

func groupText(g foci.Group) string { return strconv.FormatUint(uint64(g), 10) }
