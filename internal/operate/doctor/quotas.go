package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/objectlock"
)

// quotaWarning is the fraction of a limit at which a quota is reported.
const quotaWarning = 0.9

// quotaUse is the use of one limit of a quota.
type quotaUse struct {
	unit        string // unit is "bytes", "objects" or "buckets".
	used, limit int64
}

func (u quotaUse) isNearLimit() bool {
	return u.limit > 0 && float64(u.used) >= quotaWarning*float64(u.limit)
}

func (u quotaUse) String() string {
	if u.unit == "bytes" {
		return fmt.Sprintf("%v of the %v that its quota allows", display.Size(u.used), display.Size(u.limit))
	}
	return fmt.Sprintf("%d of the %s that its quota allows", u.used, display.Plural(int(u.limit), strings.TrimSuffix(u.unit, "s")))
}

// Quotas returns a finding for each limit of a prefix that is nearly reached. An operator can accept the finding, because a
// tenant may stay at a limit for good.
func Quotas(all []bucketlayout.PrefixUsage) (found []Finding) {
	for _, p := range all {
		for _, u := range []quotaUse{{"bytes", p.UsedBytes, p.Bytes}, {"objects", p.UsedObjects, p.Objects}, {"buckets", p.UsedBuckets, p.Buckets}} {
			if u.isNearLimit() {
				f := New(PrefixQuotaFull, named("prefix", p.Prefix), "the prefix uses "+u.String(),
					do("raise the quota with %v", run("foci quota set %s --%s LIMIT", p.Prefix, u.unit)))
				f.Risks = []Risk{riskPrefixQuota.of(p.Prefix, u.limit, u.unit)}
				found = append(found, f.qualified(u.unit))
			}
		}
	}
	return found
}

// BucketQuotas is like [Quotas] for the quotas of single buckets.
func BucketQuotas(l *layout.Layout, usages map[string]client.Usage) (found []Finding) {
	for _, name := range slices.Sorted(maps.Keys(usages)) {
		used, quota := usages[name], l.Buckets[name].Quota
		for _, u := range []quotaUse{{"bytes", used.TotalBytes(), quota.Bytes}, {"objects", used.TotalObjects(), quota.Objects}} {
			if u.isNearLimit() {
				f := New(BucketQuotaFull, named(OfBucket, name), "the bucket uses "+u.String(),
					do("raise the quota with %v", run("foci bucket set %s --quota-%s LIMIT", name, u.unit)))
				f.Risks = []Risk{riskBucketQuota.of(name, u.limit, u.unit)}
				found = append(found, f.qualified(u.unit))
			}
		}
	}
	return found
}

// MaxRetentions returns a finding for each way in which a tenant can lock data for longer than the operator may expect. A quota
// of an earlier release has no maximum retention, and a bucket's default retention may be older than the maximum.
func MaxRetentions(l *layout.Layout) (found []Finding) {
	if len(l.PrefixQuotas) == 0 {
		return nil
	}
	for _, prefix := range slices.Sorted(maps.Keys(l.PrefixQuotas)) {
		if l.PrefixQuotas.MaxRetentionDays(prefix) == 0 {
			f := New(RetentionUnlimited, named("prefix", prefix),
				"the quota has no maximum retention, so a tenant can lock data for decades, and nobody can delete that data or lower its redundancy",
				do("set a maximum with %v", run("foci quota set %s --max-retention 1y", prefix)))
			f.Risks = []Risk{riskNoMaxRetention.of(prefix)}
			found = append(found, f.qualified("retention"))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) {
		lock, limit := l.Buckets[name].ObjectLock, objectlock.Maximum(l.PrefixQuotas.MaxRetentionDays(name))
		if !limit.AllowsDefault(&lock) {
			f := New(RetentionUnlimited, named(OfBucket, name),
				fmt.Sprintf("the default retention locks each new version for %d days, which exceeds the quota's maximum of %v", lock.Period(), limit),
				do("shorten the default with %v", run("foci bucket set %s --default-retention %v:%v", name, lock.Mode, limit)))
			f.Risks = []Risk{riskLongRetention.of(name, lock.Mode, lock.Period())}
			found = append(found, f.qualified("retention"))
		}
	}
	return found
}
