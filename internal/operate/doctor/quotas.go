package doctor

import (
	"fmt"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
)

// Quota is the kind of finding for a prefix of bucket names that is close to its quota.
const Quota Kind = "quota"

// quotaWarning is the used part of a limit from which on a quota is reported.
const quotaWarning = 0.9

// Quotas returns a finding for each limit that is nearly reached. An operator can accept the finding, because a tenant may
// stay at a limit for good.
func Quotas(all []client.PrefixUsage) (found []Finding) {
	for _, u := range all {
		check := func(unit string, used, limit int64, figures string) {
			if limit == 0 || float64(used) < quotaWarning*float64(limit) {
				return
			}
			found = append(found, Finding{
				Kind: Quota, Thing: fmt.Sprintf("prefix %s (%s)", u.Prefix, unit), Why: "the prefix uses " + figures + " that its quota allows",
				Remedy: fmt.Sprintf("raise the quota with foci quota set %s --%s LIMIT", u.Prefix, unit),
				Risks:  []string{fmt.Sprintf("prefix %s reaches %d %s", u.Prefix, limit, unit)},
			})
		}
		check("bytes", u.UsedBytes, u.Bytes, fmt.Sprintf("%v of the %v", display.Size(u.UsedBytes), display.Size(u.Bytes)))
		check("objects", u.UsedObjects, u.Objects, fmt.Sprintf("%d of the %s", u.UsedObjects, display.Plural(int(u.Objects), "object")))
		check("buckets", u.UsedBuckets, u.Buckets, fmt.Sprintf("%d of the %s", u.UsedBuckets, display.Plural(int(u.Buckets), "bucket")))
	}
	return found
}
