package declare

import (
	"context"

	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/objectlock"
)

// prefixQuota limits all buckets whose names begin with the resource's name.
type prefixQuota struct {
	Bytes   size  `yaml:"bytes"`
	Objects int64 `yaml:"objects"`
	Buckets int64 `yaml:"buckets"`

	MaxRetention objectlock.Maximum `yaml:"max_retention"`
}

// quotas implements kind.
type quotas struct{}

func (quotas) read(_ context.Context, c *cluster, _ selection) (map[string]prefixQuota, error) {
	all := map[string]prefixQuota{}
	for _, q := range bucketlayout.PrefixQuotas(c.cl) {
		all[q.Prefix] = prefixQuota{size(q.Bytes), q.Objects, q.Buckets, objectlock.Maximum(q.MaxRetentionDays)}
	}
	return all, nil
}

func (quotas) blank() prefixQuota { return prefixQuota{MaxRetention: layout.DefaultMaxRetentionDays} }

func (quotas) normalize(*entry, prefixQuota, *prefixQuota) {}

func (quotas) references(string, prefixQuota) []reference { return nil }

func (quotas) plan(_ context.Context, p *Plan, e *entry, old, next prefixQuota) error {
	if !e.changed() {
		return nil
	}
	if err := layout.CheckPrefix(e.name); err != nil {
		return e.fail("", err)
	}
	o := bucketlayout.PrefixQuotaOptions{
		Bytes: ifChanged(int64(old.Bytes), int64(next.Bytes)), Objects: ifChanged(old.Objects, next.Objects), Buckets: ifChanged(old.Buckets, next.Buckets),
		MaxRetentionDays: ifChanged(int64(old.MaxRetention), int64(next.MaxRetention)),
		IfAbsent:         e.isNew() && p.partial,
	}
	if e.isNew() {
		// Check for an overlap with pruned quotas too, because they are removed only later, and their tenants' buckets
		// stay.
		for _, others := range []map[string]prefixQuota{p.old.Quotas, p.next.Quotas} {
			if overlap := layout.Overlap(e.name, others); overlap != "" && !o.AcceptOverlap {
				e.risk("%s", overlap)
				o.AcceptOverlap = true
			}
		}
	}
	p.add(preparing, e, func(ctx context.Context) error { return bucketlayout.SetPrefixQuota(ctx, p.batching(), e.name, o) })
	return nil
}

// ifChanged returns nil for a limit that does not change, so that a step does not overwrite another client's change to
// that limit.
func ifChanged(old, next int64) *int64 {
	if old == next {
		return nil
	}
	return &next
}

func (quotas) remove(p *Plan, name string) (phase, action) {
	return concluding, func(ctx context.Context) error { return bucketlayout.RemovePrefixQuota(ctx, p.batching(), name, p.why) }
}
