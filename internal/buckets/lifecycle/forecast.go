package lifecycle

import (
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Forecast is the time from which a rule deletes an object or aborts an upload. At is zero if no rule
// applies.
type Forecast struct {
	At     time.Time
	RuleID string
}

// Expiry returns when the earliest rule expires a current object. tags is URL-encoded.
func Expiry(rules []s3xml.LifecycleRule, key string, created time.Time, size int64, tags string) Forecast {
	return earliest(rules, key, func(r rule) time.Time {
		switch {
		case !r.selectsSize(size) || !r.selectsTags(tags):
			return time.Time{}
		case r.ExpireDays > 0:
			return dueAt(created, r.ExpireDays)
		}
		return r.ExpireDate
	})
}

// Abort returns when the earliest rule aborts a multipart upload.
func Abort(rules []s3xml.LifecycleRule, key string, began time.Time) Forecast {
	return earliest(rules, key, func(r rule) time.Time { return dueAt(began, r.AbortDays) })
}

// earliest returns the earliest nonzero time among the enabled rules whose prefix matches key.
func earliest(rules []s3xml.LifecycleRule, key string, when func(rule) time.Time) (f Forecast) {
	for i := range rules {
		r := rule{LifecycleRule: &rules[i]}
		if !r.Enabled || !strings.HasPrefix(key, r.Filter.Prefix) {
			continue
		}
		if at := when(r); !at.IsZero() && (f.At.IsZero() || at.Before(f.At)) {
			f = Forecast{at, r.ID}
		}
	}
	return f
}

// dueAt returns the time from which [rule.due] is true. It returns the zero time if days is zero, or
// so large that an HTTP date could not express the result.
func dueAt(since time.Time, days int) time.Time {
	const day, maxDays = 24 * time.Hour, 7000 * 365
	if days <= 0 || days > maxDays {
		return time.Time{}
	}
	return since.Add(day-1).Truncate(day).UTC().AddDate(0, 0, days)
}
