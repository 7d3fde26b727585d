package account

import (
	"cmp"
	"fmt"
	"time"

	"github.com/foci-store/foci"
)

// FormatDuration formats a duration for a person to edit, in the largest unit that needs no rounding, such as 90d or 36h.
func FormatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d <= 0:
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

// durations holds the two maximum durations of a role or of a grant. The zero value stands for a withdrawn grant.
type durations struct {
	session time.Duration // session limits sessions and logins.
	key     time.Duration // key limits the lifetime of the named keys of OpenID people.
}

func (r *Role) durations() durations {
	return durations{r.MaxDuration.Truncate(time.Second), cmp.Or(r.MaxKeyDuration, r.MaxDuration).Truncate(time.Second)}
}

// atMost returns the shorter value of each duration.
func (d durations) atMost(o durations) durations {
	return durations{min(d.session, o.session), min(d.key, o.key)}
}

// end returns the time at which an identity loses a role. A person's key can outlast the login that created the key,
// but each session and login of that key has the same maximum duration as any other session or login.
func (d durations) end(id *Identity) time.Time {
	since := time.Unix(id.Since, 0).UTC()
	switch {
	case id.KeyID == "":
		return since.Add(d.session)
	case id.Began == 0:
		return since.Add(d.key)
	}
	return earliest(since.Add(d.key), time.Unix(id.Began, 0).UTC().Add(d.session))
}

// storedDurations is the stored form of a role's durations. MaxSeconds holds the shorter duration, and applies to keys and
// sessions alike if the other fields are missing.
type storedDurations struct {
	MaxSeconds     int64 `json:"max_seconds"`
	SessionSeconds int64 `json:"max_session_seconds,omitempty"`
	KeySeconds     int64 `json:"max_key_seconds,omitempty"`
}

func (d durations) stored(separate bool) storedDurations {
	session, key := int64(d.session/time.Second), int64(d.key/time.Second)
	if !separate {
		return storedDurations{MaxSeconds: session}
	}
	return storedDurations{min(session, key), session, key}
}

func (s storedDurations) durations() durations {
	return durations{
		session: time.Duration(cmp.Or(s.SessionSeconds, s.MaxSeconds)) * time.Second,
		key:     time.Duration(cmp.Or(s.KeySeconds, s.MaxSeconds)) * time.Second,
	}
}

// CheckKeyDuration fails with Invalid unless the cluster can store the role's MaxKeyDuration.
func (s Roles) CheckKeyDuration(r *Role) error {
	if d := r.MaxKeyDuration; d != 0 && (d < MinDuration || d > MaxRoleDuration) {
		return r.fail(foci.Invalid, fmt.Sprintf("the maximum duration %v of keys is out of range", d), "choose a duration from 15 minutes to 90 days")
	}
	return nil
}

// KeyLimit returns the latest expiry of a named key that the client creates, or zero if there is none.
func (c *Client) KeyLimit() time.Time { return cmp.Or(c.keyEnd, c.Expires) }

// latest returns the later of two times.
func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
