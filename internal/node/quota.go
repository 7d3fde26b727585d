package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	// quotaRefresh is the pause between two refreshes of the other backends' counters.
	quotaRefresh = time.Second
	// quotaTimeout is how long a refresh waits for a backend.
	quotaTimeout = 2 * time.Second
	// quotaOutage is how long a node may have been unreachable before a refresh stops waiting for it. A refusal waits for
	// the refresh. If the refusal is late, the writer resends the record, and may have to report an unknown outcome.
	quotaOutage = 100 * time.Millisecond
)

// quotaGuard refuses the writes that would take a bucket above its quota. Each backend estimates the
// bucket's usage as the sum of:
//
//  1. its own counters, which are always current,
//  2. the writes that it has accepted but not stored yet, and
//  3. the counters of the group's other backends at the last refresh.
//
// One goroutine refreshes the other backends' counters for the buckets that a [quota.Schedule] chooses, and for the
// buckets in which a write would be refused. Package quota has the rules.
type quotaGuard struct {
	*env
	backends *backendSet
	prefixes *prefixGuard
	queue    *refreshQueue
	deletes  pendingDeletes
	planned  foci.Epoch // planned is the epoch of the layout from which the schedule got its buckets. Only the refreshing goroutine uses it.
	// hasBuckets reports whether the schedule has any bucket. Only the refreshing goroutine uses it.
	hasBuckets bool

	mu        sync.Mutex // guards the fields below
	schedule  quota.Schedule
	wasMoving bool // wasMoving reports whether the planned layout has moves.
	others    map[backendBucket]record.Usage
	admitted  map[backendBucket]record.Usage // an entry is deleted when its last write ends
}

type backendBucket struct {
	backend foci.BackendID
	bucket  string
}

func newQuotaGuard(e *env, backends *backendSet) *quotaGuard {
	g := &quotaGuard{
		env: e, backends: backends, queue: newRefreshQueue(),
		others: map[backendBucket]record.Usage{}, admitted: map[backendBucket]record.Usage{},
	}
	g.prefixes = newPrefixGuard(e, g.call)
	return g
}

// quotaTicket is the usage that is reserved for one write. The zero value reserves nothing.
type quotaTicket struct {
	guard *quotaGuard
	key   backendBucket
	cost  record.Usage
}

// end releases the reservation. Call it once, when the write has succeeded or failed.
func (t quotaTicket) end() {
	g := t.guard
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if left := g.admitted[t.key].Minus(t.cost); left != (record.Usage{}) {
		g.admitted[t.key] = left
	} else {
		delete(g.admitted, t.key)
	}
}

// admission says how [quotaGuard.admit] treats a record.
type admission struct {
	hasWaited bool // hasWaited reports that the caller has called [quotaGuard.await] for this record.
	isTrial   bool // isTrial reports that the record will be checked again before it is stored.
}

// admit checks a valid record against the quotas of its bucket and of the bucket's prefixes. It fails with TooLarge and the cause
// [foci.ErrQuotaExceeded], with [quota.ErrOutdated], with Busy if the usage is still outdated after the wait, or with an error
// from reading the index.
func (g *quotaGuard) admit(b *store.Backend, m *wire.Store, how admission) (t quotaTicket, err error) {
	r, l := &m.Record, g.layout.Load()
	limit, prefixes := quota.Limit(l.Buckets[r.Name.Bucket].Quota), g.prefixes.use(l, r.Name.Bucket)
	if bucket := countedBucket(r.Name); bucket != r.Name.Bucket {
		g.prefixes.use(l, bucket) // The number of buckets changes.
	}
	hasLimit := limit != quota.Limit{}
	if hasLimit {
		g.mu.Lock()
		g.schedule.Written(strings.Clone(r.Name.Bucket)) // The name may share the request's memory.
		g.mu.Unlock()
	}
	if !hasLimit && len(prefixes) == 0 || quota.Exempt(m) {
		return t, nil
	}
	state, _, err := b.Query(r.ID, 0)
	if err != nil {
		return t, err
	}
	w := quota.Write{
		Backend: b.ID(), Bucket: r.Name.Bucket, Cost: quota.Cost(r, &state),
		IsCopy: m.Shared, IsAdmitted: m.Admitted, HasWaited: how.hasWaited,
	}
	if hasLimit {
		t, err = g.reserve(b, limit, w)
	}
	if err == nil && len(prefixes) > 0 {
		var own record.Usage
		if own, err = b.Usage(r.Name.Bucket); err == nil {
			w.IsFirst = own.Objects+own.Versions == 0
			err = g.prefixes.admit(l, prefixes, w, how.isTrial)
		}
	}
	if err == nil {
		return t, nil
	}
	t.end()
	// A refusal states that the record is not stored, which is false for a resent record.
	if have, herr := b.Have(r.ID, r.Version, r.Hash, record.AnyForm); herr != nil || have != wire.HaveNo {
		return quotaTicket{}, herr
	}
	return quotaTicket{}, err
}

// countedBucket returns the bucket whose usage a record changes. A marker counts as the bucket that it names.
func countedBucket(n foci.Name) string {
	if bucket, isMarker := strings.CutPrefix(n.Key, reserved.Marker); isMarker && n.Bucket == reserved.Bucket {
		return bucket
	}
	return n.Bucket
}

// trackDelete makes the refreshes wait for the response to a valid record, if the record may free a quota.
func (g *quotaGuard) trackDelete(in *mesh.Incoming, b foci.BackendID, m *wire.Store) {
	if !quota.MayFree(m) {
		return
	}
	l, bucket := g.layout.Load(), countedBucket(m.Record.Name)
	if l.Buckets[bucket].Quota != (layout.Quota{}) || len(l.PrefixQuotas.Matching(bucket)) > 0 {
		in.OnResponse = g.deletes.begin(b)
	}
}

// await returns when new refreshes of a backend's estimates for a bucket and its prefixes have succeeded or failed.
func (g *quotaGuard) await(b foci.BackendID, bucket string) {
	ended := g.prefixes.request(bucket)
	if g.layout.Load().Buckets[bucket].Quota != (layout.Quota{}) {
		ended = append(ended, g.queue.request(strings.Clone(bucket))...) // The name may share the request's memory.
		awaitDeletes(g.running, g.deletes.of(b))                         // A backend that is alone in its group sends no request for its own counters.
	}
	awaitAll(g.running, ended)
}

// reserve checks a write against its bucket's own quota. The caller must end the ticket, also after an error.
func (g *quotaGuard) reserve(b *store.Backend, limit quota.Limit, w quota.Write) (quotaTicket, error) {
	t := quotaTicket{g, backendBucket{b.ID(), w.Bucket}, w.Cost}
	// Reserve before reading the counters. A concurrent write then counts as reserved, as stored, or both.
	g.mu.Lock()
	used := g.others[t.key].Plus(g.admitted[t.key])
	g.admitted[t.key] = g.admitted[t.key].Plus(w.Cost)
	g.mu.Unlock()
	own, err := b.Usage(w.Bucket)
	if err != nil {
		return t, err
	}
	return t, limit.Check(used.Plus(own), w)
}

// run refreshes the counters of the other backends until ctx ends.
func (g *quotaGuard) run(ctx context.Context) {
	scheduled := time.After(0)
	var changed <-chan struct{} // While no bucket needs a refresh, the loop waits on the "changed" channel instead of the "scheduled" channel.
	for {
		select {
		case <-ctx.Done():
			return
		case <-scheduled:
			scheduled, changed = nil, g.layout.Changed()
			g.refresh(ctx, g.schedule.Next)
			if g.hasBuckets {
				scheduled, changed = time.After(quotaRefresh), nil
			}
		case <-changed:
			scheduled, changed = time.After(quotaRefresh), nil
		case <-g.queue.woken:
			requested := g.queue.begin()
			g.refresh(ctx, func() []string {
				return slices.DeleteFunc(slices.Sorted(slices.Values(requested)), func(name string) bool { return !g.schedule.Has(name) })
			})
			for _, bucket := range requested {
				g.queue.end(bucket)
			}
			wait.For(ctx, minRoundPause)
		}
	}
}

// refresh updates g.others for the buckets that choose returns. It calls choose with g.mu held, after the schedule has the
// current layout. It sends no request if no bucket has a quota.
func (g *quotaGuard) refresh(ctx context.Context, choose func() []string) {
	l := g.layout.Load()
	if l == nil {
		return
	}
	shared := sharedGroups(l, g.self)
	if l.Epoch != g.planned {
		g.plan(l, shared)
	}
	g.mu.Lock()
	due := choose()
	g.mu.Unlock()
	if len(due) == 0 {
		return
	}
	var groups sync.WaitGroup // Writes wait for the refresh, so the delays of a slow disk in several groups must not add up.
	for group, own := range shared {
		groups.Go(func() {
			stored := slices.DeleteFunc(slices.Clone(due), func(name string) bool { return !usesGroup(l, name, group) })
			for buckets := range slices.Chunk(stored, wire.MaxBuckets) {
				g.refreshGroup(ctx, bucketusage.Request{Layout: l, Buckets: buckets, Group: group, Call: g.call, IsDown: g.peer.Load().IsDown}, own)
			}
		})
	}
	groups.Wait()
}

// plan gives the schedule the buckets of a new layout, and deletes the entries of g.others that no refresh would update.
func (g *quotaGuard) plan(l *layout.Snapshot, shared map[foci.Group][]foci.BackendID) {
	var buckets []string
	for name, b := range l.Buckets {
		if len(shared) > 0 && b.Quota != (layout.Quota{}) {
			buckets = append(buckets, name)
		}
	}
	slices.Sort(buckets)
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(l.Moves) > 0 || g.wasMoving { // A move changes the counters of idle buckets too, so all buckets count as new.
		g.schedule.SetBuckets(nil)
	}
	g.planned, g.wasMoving, g.hasBuckets = l.Epoch, len(l.Moves) > 0, len(buckets) > 0
	g.schedule.SetBuckets(buckets)
	maps.DeleteFunc(g.others, func(key backendBucket, _ record.Usage) bool {
		b := l.Backend(key.backend)
		return b == nil || shared[b.Group] == nil || !g.schedule.Has(key.bucket) || !usesGroup(l, key.bucket, b.Group)
	})
}

// sharedGroups returns a node's backends in each group that has several backends.
func sharedGroups(l *layout.Snapshot, node foci.NodeID) map[foci.Group][]foci.BackendID {
	shared := map[foci.Group][]foci.BackendID{}
	for _, b := range l.BackendsOf(node) {
		if slices.ContainsFunc(l.Backends, func(other layout.Backend) bool { return other.Group == b.Group && other.ID != b.ID }) {
			shared[b.Group] = append(shared[b.Group], b.ID)
		}
	}
	return shared
}

func (g *quotaGuard) call(ctx context.Context, q *wire.Usage) (codec.Message, error) {
	p := g.peer.Load()
	m, _, err := p.CallWith(ctx, q, peer.Op{Class: foci.Recovery, Deadline: p.Now() + quotaTimeout, MaxOutage: quotaOutage})
	return m, err
}

// refreshGroup updates the entries of the node's backends in one group. If that group has no
// exact sum, the other groups are asked too. If no group responds, an entry keeps its value.
func (g *quotaGuard) refreshGroup(ctx context.Context, q bucketusage.Request, own []foci.BackendID) {
	round := bucketusage.Collect(ctx, q)
	ownGroup := round
	if sum, _ := round.Of(q.Buckets[0]); !sum.Exact {
		q.Group = 0
		round = bucketusage.Collect(ctx, q)
	}
	for _, bucket := range q.Buckets {
		sum, err := round.Of(bucket)
		for _, id := range own {
			key := backendBucket{id, bucket}
			part, ok := round.Part(id, bucket)
			if !ok {
				part, ok = ownGroup.Part(id, bucket)
			}
			if b := g.backends.find(id); !ok && b.Backend != nil && b.disk.Refusal() == nil {
				var failed error
				part, failed = b.Usage(bucket) // The refresh usually skips the target of a move, so read its counters locally.
				ok = failed == nil
			}
			if ok && err == nil {
				g.mu.Lock()
				g.others[key] = sum.Minus(part)
				g.mu.Unlock()
			}
		}
	}
}
