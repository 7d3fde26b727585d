package objectlock

import (
	"regexp"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Maximum is the longest retention that a client without the admin right may set, in days. Zero means no limit.
type Maximum int64

const (
	year = record.DaysPerYear
	// clockSlack lets a client whose clock is fast ask for exactly the maximum. S3 accepts signatures with this skew too.
	clockSlack = 15 * time.Minute
)

// Allows reports whether a retention that is set at the time now may last until the given time. Every 365 days of the
// maximum count as one calendar year. Otherwise a client that adds one year to the date would be refused whenever that
// year includes a leap day.
func (m Maximum) Allows(now, until time.Time) bool {
	return m == 0 || !until.After(now.UTC().AddDate(int(m/year), 0, int(m%year)).Add(clockSlack))
}

// AllowsDefault reports whether a bucket may get a default retention.
func (m Maximum) AllowsDefault(l *record.BucketLock) bool { return m == 0 || l.Period() <= int64(m) }

// Refusal returns the error for a retention that exceeds the maximum.
func (m Maximum) Refusal() error {
	return &foci.Error{
		Kind: foci.Denied, Msg: "the retention exceeds the maximum retention of " + m.String() + " that a quota sets for this bucket",
		Fix: "choose a shorter retention, or ask an administrator to raise the maximum with foci quota set",
	}
}

// String formats the maximum in the syntax of [Maximum.Set].
func (m Maximum) String() string {
	switch {
	case m == 0:
		return "0"
	case m%year == 0:
		return strconv.FormatInt(int64(m/year), 10) + "y"
	}
	return strconv.FormatInt(int64(m), 10) + "d"
}

var maximumPattern = regexp.MustCompile(`^(?:0|([1-9]\d{0,4})([dy]))$`)

// Set parses a number of days or years, such as 90d or 1y, or 0. It fails with Invalid.
func (m *Maximum) Set(text string) error {
	if parts := maximumPattern.FindStringSubmatch(text); parts != nil {
		days, _ := strconv.ParseInt(parts[1], 10, 64) // For the text 0, parts[1] is empty and days is 0.
		if parts[2] == "y" {
			days *= year
		}
		if days <= record.MaxRetentionYears*year {
			*m = Maximum(days)
			return nil
		}
	}
	return foci.Errorf(foci.Invalid, "%.40q: want days or years, such as 90d or 1y, up to %dy, or 0 for no limit", text, record.MaxRetentionYears)
}

// Type names the value in the help of a flag.
func (*Maximum) Type() string { return "PERIOD" }

// MarshalText implements [encoding.TextMarshaler].
func (m Maximum) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (m *Maximum) UnmarshalText(text []byte) error { return m.Set(string(text)) }

// withinMaximum continues with next unless a new retention exceeds a maximum by the clocks of a quorum. The maximum does not
// apply to an administrator.
func (m *Machine) withinMaximum(now time.Duration, l *record.Lock, limit Maximum, admin bool, next step) quorum.Out {
	if limit == 0 || admin || l.Mode == 0 {
		return next(now)
	}
	return m.clocks(now, func(now time.Duration, t interval) quorum.Out {
		if !limit.Allows(time.Unix(0, t.latest), l.Date()) {
			return m.Fail(limit.Refusal())
		}
		return next(now)
	})
}
