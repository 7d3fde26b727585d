package bucketlayout

import (
	"context"
	"maps"
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// PrefixQuota limits the combined usage of all buckets and file systems whose names begin with a prefix. A zero limit
// means no limit. Bytes and objects are counted in the same way as for a bucket's own [client.Quota]. The bucket's own
// quota applies too.
type PrefixQuota struct {
	Prefix  string `json:"prefix"`
	Bytes   int64  `json:"bytes"`
	Objects int64  `json:"objects"`
	Buckets int64  `json:"buckets"`
	// MaxRetentionDays limits how far ahead a client without the admin right can set a retention or a default retention.
	// Each 365 days count as a calendar year.
	MaxRetentionDays int64 `json:"max_retention_days"`
}

// PrefixUsage is a quota together with its use.
type PrefixUsage struct {
	PrefixQuota
	UsedBytes   int64 `json:"used_bytes"`
	UsedObjects int64 `json:"used_objects"`
	UsedBuckets int64 `json:"used_buckets"`
	// Estimated reports that the usage is extrapolated, because some disks are down or are receiving data.
	Estimated bool `json:"estimated,omitempty"`
}

// PrefixQuotaOptions describes a change of a prefix's quota.
type PrefixQuotaOptions struct {
	// Bytes, Objects and Buckets are the new limits. A nil limit stays as it is, and 0 removes the limit.
	Bytes, Objects, Buckets *int64
	// MaxRetentionDays is like the other limits, except that nil gives a new quota a maximum retention of one year.
	MaxRetentionDays *int64
	// IfAbsent makes the call fail if the prefix has a quota.
	IfAbsent bool
	// AcceptOverlap allows a new prefix that overlaps another quota's prefix, which means that one of the two begins
	// with the other.
	AcceptOverlap bool
	// Why is recorded in the layout history.
	Why string
}

// SetPrefixQuota creates or changes the quota of a prefix such as "acme-". The quota outlives the buckets. The call requires
// administrator rights and a majority of the keepers. It fails with PreconditionFailed if IfAbsent is
// set and the prefix has a quota, or if a new prefix overlaps another prefix and AcceptOverlap is not set.
func SetPrefixQuota(ctx context.Context, c *client.Client, prefix string, o PrefixQuotaOptions) error {
	return changePrefixQuota(ctx, c, o.Why, &layout.PrefixQuotaChange{
		Prefix: prefix, Bytes: o.Bytes, Objects: o.Objects, Buckets: o.Buckets, MaxRetentionDays: o.MaxRetentionDays,
		IfAbsent: o.IfAbsent, AcceptOverlap: o.AcceptOverlap,
	})
}

// RemovePrefixQuota removes the quota of a prefix, or fails with NotFound. See [SetPrefixQuota].
func RemovePrefixQuota(ctx context.Context, c *client.Client, prefix, why string) error {
	return changePrefixQuota(ctx, c, why, &layout.PrefixQuotaChange{Prefix: prefix, Remove: true})
}

func changePrefixQuota(ctx context.Context, c *client.Client, why string, change *layout.PrefixQuotaChange) error {
	if b := peer.OptionsOf(c).Batch; b != nil {
		b.Add(layout.Setting{PrefixQuota: change})
		return nil
	}
	return changeSetting(ctx, c, &status.ChangeRequest{PrefixQuota: change, Why: why})
}

// PrefixQuotas returns the quotas in the client's layout, sorted by prefix.
func PrefixQuotas(c *client.Client) (all []PrefixQuota) {
	l := peer.Of(c).Layout()
	for _, prefix := range slices.Sorted(maps.Keys(l.PrefixQuotas)) {
		all = append(all, prefixQuotaOf(l, prefix))
	}
	return all
}

func prefixQuotaOf(l *layout.Snapshot, prefix string) PrefixQuota {
	q := l.PrefixQuotas[prefix]
	return PrefixQuota{prefix, q.Bytes, q.Objects, q.Buckets, q.MaxRetentionDays}
}

// PrefixUsages returns the use of the given quotas, or of all quotas if none is given. It omits the prefixes that have no quota.
// It reads counters, like [client.Session.Usage], and needs the right to read all buckets.
func PrefixUsages(ctx context.Context, s *client.Session, prefixes ...string) (all []PrefixUsage, err error) {
	p := peer.Of(s.Client())
	deadline := deadlineOf(ctx, s)
	for {
		l := p.Layout()
		all, err = collectPrefixes(ctx, bucketusage.Request{Layout: l, Call: usageCall(s, deadline), IsDown: p.IsDown}, prefixes)
		epoch := peer.StaleEpoch(err)
		if epoch <= l.Epoch {
			return all, peer.OrCanceled(ctx, err)
		}
		if err := p.AwaitLayout(ctx, epoch, deadline); err != nil {
			return nil, err
		}
	}
}

func collectPrefixes(ctx context.Context, q bucketusage.Request, prefixes []string) (all []PrefixUsage, err error) {
	if len(prefixes) == 0 {
		prefixes = slices.Sorted(maps.Keys(q.Layout.PrefixQuotas))
	}
	prefixes = slices.DeleteFunc(slices.Clone(prefixes), func(prefix string) bool { return !q.Layout.PrefixQuotas.Has(prefix) })
	for some := range slices.Chunk(prefixes, wire.MaxBuckets) {
		found, err := bucketusage.CollectPrefixes(ctx, q, some)
		if err != nil {
			return nil, err
		}
		for _, prefix := range some {
			t := found[prefix].Total()
			all = append(all, PrefixUsage{prefixQuotaOf(q.Layout, prefix), t.Bytes + t.Uploads, t.Objects, t.Buckets, t.IsEstimated})
		}
	}
	return all, nil
}
