package backupplan

import (
	"time"

	"github.com/foci-store/foci"
)

const (
	day = 24 * time.Hour
	// atLayout is the form of [Spec.At]. The offset from UTC is fixed, because the nodes may have different time zones.
	atLayout = "15:04Z07:00"
)

// LocalAt adds the offset of now to a time of day that has no offset, such as 03:00. It returns any other text unchanged.
func LocalAt(text string, now time.Time) string {
	t, err := time.Parse("15:04", text)
	if err != nil {
		return text
	}
	return t.Format("15:04") + now.Format("Z07:00")
}

// CheckAt fails if the time of day is malformed, or does not suit the schedule's interval.
func (s *Spec) CheckAt(interval time.Duration) error {
	switch _, err := time.Parse(atLayout, s.At); {
	case s.At == "":
	case err != nil:
		return foci.Errorf(foci.Invalid, "the time of day %q is not valid: want hours, minutes and the offset from UTC, such as 03:00+01:00 or 03:00Z", foci.Clip(s.At))
	case interval < day || interval%day != 0:
		return foci.Errorf(foci.Invalid, "a time of day needs an interval of whole days, not %v", interval)
	}
	return nil
}

// Pause returns the time from the beginning of a run to the beginning of the next run. The result never exceeds the
// interval, so a time of day cannot make a schedule late.
func (s *Spec) Pause(began time.Time, interval time.Duration) time.Duration {
	at, err := time.Parse(atLayout, s.At)
	if err != nil || interval < day {
		return interval
	}
	sinceMidnight := func(t time.Time) time.Duration { return t.Sub(t.Truncate(day)) } // Truncate uses UTC.
	return interval - (sinceMidnight(began.Add(interval))-sinceMidnight(at)+day)%day
}
