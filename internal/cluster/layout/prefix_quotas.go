package layout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxPrefixQuotas keeps the encoded quotas much smaller than the room that a layout reserves for hardware changes.
const MaxPrefixQuotas = 10_000

// PrefixQuota limits all buckets whose names begin with a prefix. A zero field means no limit.
type PrefixQuota struct {
	Bytes   int64 `json:"bytes,omitempty"`
	Objects int64 `json:"objects,omitempty"`
	Buckets int64 `json:"buckets,omitempty"`
	// MaxRetentionDays limits the retentions of object lock that clients without the admin right can set.
	MaxRetentionDays int64 `json:"max_retention_days,omitempty"`
}

// DefaultMaxRetentionDays is the maximum retention of a new quota. Without a maximum, a tenant could tie up the
// operator's disks and machines for a century.
const DefaultMaxRetentionDays = record.DaysPerYear

// Limit returns the limits on the usage.
func (q PrefixQuota) Limit() quota.PrefixLimit {
	return quota.PrefixLimit{Bytes: q.Bytes, Objects: q.Objects, Buckets: q.Buckets}
}

// PrefixQuotas holds the quotas by prefix. It is immutable, so layouts share it.
type PrefixQuotas map[string]PrefixQuota

// Has reports whether a prefix has a quota.
func (qs PrefixQuotas) Has(prefix string) bool {
	_, found := qs[prefix]
	return found
}

// Matching returns the prefixes whose quotas apply to a bucket, shortest first.
func (qs PrefixQuotas) Matching(bucket string) (prefixes []string) {
	if len(qs) == 0 || rights.IsReserved(bucket) {
		return nil
	}
	for end := 1; end <= len(bucket); end++ {
		if qs.Has(bucket[:end]) {
			prefixes = append(prefixes, bucket[:end])
		}
	}
	return prefixes
}

// MaxRetentionDays returns the shortest maximum retention among the quotas that apply to a bucket, or 0 if there is none.
func (qs PrefixQuotas) MaxRetentionDays(bucket string) (days int64) {
	for _, prefix := range qs.Matching(bucket) {
		if limit := qs[prefix].MaxRetentionDays; limit != 0 {
			days = min(cmp.Or(days, limit), limit)
		}
	}
	return days
}

// Overlap returns a warning if a bucket name can match both the given prefix and another prefix that has an entry in
// quotas. Otherwise it returns "".
func Overlap[Q any](prefix string, quotas map[string]Q) string {
	var others []string
	for other := range quotas {
		if other != prefix && (strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix)) {
			others = append(others, other)
		}
	}
	if len(others) == 0 {
		return ""
	}
	other := slices.Min(others)
	return fmt.Sprintf("the prefixes %s and %s overlap: the buckets %[2]s* count towards both quotas, and a policy for %[1]s* grants access to them",
		min(prefix, other), max(prefix, other))
}

// CheckPrefix fails unless the name of an ordinary bucket can begin with the prefix.
func CheckPrefix(prefix string) error {
	switch {
	case rights.IsReserved(prefix):
		return foci.Errorf(foci.Invalid, "the prefix %q is reserved for the cluster's own buckets", foci.Clip(prefix))
	case prefix == "" || foci.ValidateBucket(prefix+"aa") != nil:
		return refuse(foci.Invalid, "", fmt.Sprintf("%q is not a valid prefix of bucket names", foci.Clip(prefix)),
			fmt.Sprintf("give 1 to %d lowercase letters, digits, hyphens and dots, without a star, such as acme-", foci.MaxBucketLen-2))
	}
	return nil
}

// PrefixQuotaChange creates, changes or removes the quota of a prefix. A nil field leaves its limit unchanged.
type PrefixQuotaChange struct {
	Prefix  string `json:"prefix"`
	Bytes   *int64 `json:"bytes,omitempty"`
	Objects *int64 `json:"objects,omitempty"`
	Buckets *int64 `json:"buckets,omitempty"`
	// MaxRetentionDays is [DefaultMaxRetentionDays] if it is nil and the quota is new.
	MaxRetentionDays *int64 `json:"max_retention_days,omitempty"`
	Remove           bool   `json:"remove,omitempty"`
	IfAbsent         bool   `json:"if_absent,omitempty"`
	AcceptOverlap    bool   `json:"accept_overlap,omitempty"`
}

// SetPrefixQuota applies a change. Every request with an older epoch becomes stale, so that all gateways and mounts learn of it.
func (ed BucketEditor) SetPrefixQuota(c *PrefixQuotaChange) (*Layout, error) {
	return ed.Set([]Setting{{PrefixQuota: c}})
}

// change applies c in place, so no layout may share qs yet.
func (qs PrefixQuotas) change(c *PrefixQuotaChange) error {
	if err := CheckPrefix(c.Prefix); err != nil {
		return err
	}
	q, exists := qs[c.Prefix]
	switch where := "prefix " + c.Prefix; {
	case c.Remove && !exists:
		return refuse(foci.NotFound, where, "the prefix has no quota", "list the quotas", "foci quota ls")
	case c.IfAbsent && exists:
		return refuse(foci.PreconditionFailed, where, "the prefix already has a quota", "change that quota instead")
	case c.Remove:
		delete(qs, c.Prefix)
		return nil
	case !exists:
		if overlap := Overlap(c.Prefix, qs); overlap != "" && !c.AcceptOverlap {
			return refuse(foci.PreconditionFailed, "", overlap, "choose another prefix, or confirm the overlap", "--yes, or with AcceptOverlap in Go")
		}
		q.MaxRetentionDays = DefaultMaxRetentionDays
	}
	qs[c.Prefix] = PrefixQuota{
		*cmp.Or(c.Bytes, &q.Bytes), *cmp.Or(c.Objects, &q.Objects), *cmp.Or(c.Buckets, &q.Buckets), *cmp.Or(c.MaxRetentionDays, &q.MaxRetentionDays),
	}
	return nil
}

func (v *validator) checkPrefixQuotas() error {
	if len(v.PrefixQuotas) > MaxPrefixQuotas {
		return refuse(foci.TooLarge, "", fmt.Sprintf("at most %d prefixes can have a quota", MaxPrefixQuotas), "remove unused quotas", "foci quota rm")
	}
	for prefix, q := range v.PrefixQuotas {
		if err := CheckPrefix(prefix); err != nil {
			return err
		}
		if min(q.Bytes, q.Objects, q.Buckets, q.MaxRetentionDays) < 0 {
			return refuse(foci.Invalid, "prefix "+prefix, "a limit is negative", "give 0 for no limit")
		}
		if q.MaxRetentionDays > record.MaxRetentionYears*record.DaysPerYear {
			return refuse(foci.Invalid, "prefix "+prefix, fmt.Sprintf("the maximum retention exceeds %d years", record.MaxRetentionYears), "give 0 for no limit")
		}
	}
	return nil
}
