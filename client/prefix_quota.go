package client

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// EffectiveQuota returns how much a bucket may hold at present. That is normally the bucket's own quota. If the bucket
// shares a prefix quota with other buckets, their usage may leave less room. The client needs the right to read or to
// write the bucket.
func (s *Session) EffectiveQuota(ctx context.Context, bucket string) (_ Quota, err error) {
	l := s.client.layout.Load()
	own := quota.Limit(l.Buckets[bucket].Quota)
	if len(l.PrefixQuotas.Matching(bucket)) == 0 {
		return Quota(own), nil
	}
	for _, g := range l.GroupsOf(bucket) {
		backend, node, _ := l.Owner(g, foci.ObjectID(foci.Name{Bucket: bucket}))
		if s.client.peer.IsDown(node) {
			continue
		}
		q := &wire.Usage{Target: wire.Target{Epoch: l.Epoch, Group: g, Backend: backend}, Buckets: []string{bucket}, Mode: wire.UsageAllowed}
		m, failure := s.usageCall(s.deadline(ctx))(ctx, q)
		if reply, ok := m.(*wire.UsageReply); ok && len(reply.Buckets) == 1 {
			return Quota(own.Min(quota.Limit{Bytes: reply.Buckets[0].Usage.Bytes, Objects: reply.Buckets[0].Usage.Objects})), nil
		}
		err = failure
	}
	return Quota{}, cmp.Or(orCanceled(ctx, err), error(foci.Errorf(foci.NoQuorum, "no node has reported the quota of bucket %s", bucket)))
}

// checkBucketQuotas fails if a prefix quota applies to the bucket and the number of other buckets with that prefix has
// already reached the quota's limit.
func (s *Session) checkBucketQuotas(ctx context.Context, name string) error {
	l := s.client.layout.Load()
	for _, prefix := range l.PrefixQuotas.Matching(name) {
		limit, others := l.PrefixQuotas[prefix].Limit(), int64(0)
		if limit.Buckets == 0 {
			continue
		}
		removed := removedEntries(l, prefix, name)
		claimed, err := s.claimedNames(ctx, prefix) // Read the claims first, so that no creation escapes both listings.
		if err != nil {
			return err
		}
		delete(claimed, name)
		for b, err := range s.MatchingBuckets(ctx, []string{prefix + "*"}, "") {
			if err == nil && b.Name != name && !rights.IsReserved(b.Name) {
				others++
				delete(claimed, b.Name)
				delete(removed, b.Name) // A later write has brought the bucket back.
			}
			if err := cmp.Or(err, limit.CheckBuckets(prefix, others, 0)); err != nil {
				return err
			}
		}
		if err := limit.CheckBuckets(prefix, others+int64(len(claimed)), int64(len(removed))); err != nil {
			return err
		}
	}
	return nil
}

// removedEntries returns the removed buckets that have the prefix and still have a layout entry. They count toward the
// prefix quota when a new bucket is created. The result is empty if the new bucket already has an entry.
func removedEntries(l *layout.Snapshot, prefix, newBucket string) map[string]bool {
	if _, hasEntry := l.Buckets[newBucket]; hasEntry {
		return nil
	}
	removed := map[string]bool{}
	for name, b := range l.Buckets {
		if b.Removed && strings.HasPrefix(name, prefix) {
			removed[name] = true
		}
	}
	return removed
}

// claimedNames returns the names with a prefix under which a bucket is being created.
func (s *Session) claimedNames(ctx context.Context, prefix string) (map[string]bool, error) {
	claimed := map[string]bool{}
	for item, err := range s.List(ctx, reserved.Bucket, ListOptions{Prefix: reserved.Marker + prefix}) {
		if err != nil {
			return nil, err
		}
		if item.Size > 0 && time.Since(item.Modified) < claimLifetime {
			claimed[strings.TrimPrefix(item.Key, reserved.Marker)] = true
		}
	}
	return claimed, nil
}
