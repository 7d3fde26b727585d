package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// quotaRefresh is the pause between two refreshes of the other backends' counters.
	quotaRefresh = time.Second
	// quotaTimeout is how long a refresh waits for a backend.
	quotaTimeout = 2 * time.Second
)

// quotaGuard refuses the writes that would take a bucket above its quota. Each backend estimates the
// bucket's usage as the sum of:
//
//  1. its own counters, which are always current,
//  2. the writes that it has admitted but not stored yet, and
//  3. the counters of the group's other backends at the last refresh.
//
// One goroutine refreshes the third part. Package quota has the rules.
type quotaGuard struct {
	*env
	backends *backendSet

	mu       sync.Mutex // guards the fields below
	others   map[backendBucket]record.Usage
	admitted map[backendBucket]record.Usage // an entry is deleted when its last write ends
}

type backendBucket struct {
	backend foci.BackendID
	bucket  string
}

func newQuotaGuard(e *env, backends *backendSet) *quotaGuard {
	return &quotaGuard{env: e, backends: backends, admitted: map[backendBucket]record.Usage{}}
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

// admit checks a valid record against the quota of its bucket. It fails with TooLarge and the cause
// [foci.ErrQuotaExceeded], or with an error from reading the index.
func (g *quotaGuard) admit(b *store.Backend, m *wire.Store) (quotaTicket, error) {
	r := &m.Record
	limit := quota.Limit(g.layout.Load().Buckets[r.Name.Bucket].Quota)
	if limit == (quota.Limit{}) || quota.Exempt(m) {
		return quotaTicket{}, nil
	}
	state, _, err := b.Query(r.ID, 0)
	if err != nil {
		return quotaTicket{}, err
	}
	t := quotaTicket{g, backendBucket{b.ID(), r.Name.Bucket}, quota.Cost(r, &state)}
	// Reserve before reading the counters. A concurrent write then counts as reserved, as stored, or both.
	g.mu.Lock()
	used := g.others[t.key].Plus(g.admitted[t.key])
	g.admitted[t.key] = g.admitted[t.key].Plus(t.cost)
	g.mu.Unlock()
	own, err := b.Usage(r.Name.Bucket)
	if err == nil {
		err = limit.Check(r.Name.Bucket, used.Plus(own), t.cost)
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

// run refreshes the counters of the other backends until ctx ends.
func (g *quotaGuard) run(ctx context.Context) {
	for {
		g.refresh(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(quotaRefresh):
		}
	}
}

// refresh replaces g.others. It sends no request if no bucket has a quota.
func (g *quotaGuard) refresh(ctx context.Context) {
	l := g.layout.Load()
	if l == nil {
		return
	}
	others := map[backendBucket]record.Usage{}
	byGroup := map[foci.Group][]foci.BackendID{}
	for _, b := range l.BackendsOf(g.self) {
		byGroup[b.Group] = append(byGroup[b.Group], b.ID)
	}
	for group, own := range byGroup {
		for buckets := range slices.Chunk(sharedQuotas(l, group), wire.MaxBuckets) {
			g.refreshGroup(ctx, bucketusage.Request{Layout: l, Buckets: buckets, Group: group, Call: g.call}, own, others)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.others = others
}

// sharedQuotas returns the buckets that have a quota and are spread over several backends of a group.
func sharedQuotas(l *layout.Snapshot, group foci.Group) (buckets []string) {
	backends := 0
	for i := range l.Backends {
		if l.Backends[i].Group == group {
			backends++
		}
	}
	for name := range l.Buckets {
		if backends > 1 && l.Buckets[name].Quota != (layout.Quota{}) && usesGroup(l, name, group) {
			buckets = append(buckets, name)
		}
	}
	return buckets
}

func (g *quotaGuard) call(ctx context.Context, q *wire.Usage) (codec.Message, error) {
	m, _, err := g.callReplica(ctx, q, quotaTimeout)
	return m, err
}

// refreshGroup adds to others the entries of the node's backends in one group. If that group has no
// exact sum, the other groups are asked too. If no group responds, an entry keeps its value.
func (g *quotaGuard) refreshGroup(ctx context.Context, q bucketusage.Request, own []foci.BackendID, others map[backendBucket]record.Usage) {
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
				part, failed = b.Usage(bucket) // the target of a move is not asked
				ok = failed == nil
			}
			g.mu.Lock()
			others[key] = g.others[key]
			g.mu.Unlock()
			if ok && err == nil {
				others[key] = sum.Minus(part)
			}
		}
	}
}
