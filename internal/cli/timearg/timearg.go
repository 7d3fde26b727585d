// Package timearg parses a point in time that a user typed on the command line. It refuses every
// spelling that could mean two different times, because a wrong guess would restore the wrong data.
//
// The package has no state, goroutines or locks. The caller supplies the current time and, with it,
// the local time zone.
package timearg

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
)

// Examples lists the main spellings, for help texts and errors.
const Examples = `"2026-12-26 14:05", 2026-12-26T14:05:09Z, 2026-12-26, "2h ago", yesterday, @1798293909 or a version ID`

// maxLen bounds the input. The longest valid spelling is much shorter.
const maxLen = 100

var (
	errSpelling = errors.New("not a valid time in a known format; want for example " + Examples)
	errRange    = errors.New("the time is out of range; want a time between 1970 and " + strconv.Itoa(time.Unix(0, foci.MaxTime).UTC().Year()))
)

// Parse returns the time that text names. Relative times count from the now argument, and a time without a zone is in
// the zone of that argument. A date alone means the start of that day. The result may be in the future. Errors have the
// kind Invalid.
func Parse(text string, now time.Time) (time.Time, error) {
	t, err := time.Time{}, errSpelling
	if len(text) <= maxLen {
		t, err = parse(strings.Join(strings.Fields(text), " "), now)
	}
	if err == nil && (t.Before(time.Unix(0, 0)) || !t.Before(time.Unix(0, foci.MaxTime))) {
		err = errRange
	}
	if err != nil {
		return time.Time{}, foci.Errorf(foci.Invalid, "%q: %w", foci.Clip(text), err)
	}
	return t, nil
}

// ParsePast is like [Parse] for a time that selects an earlier state, and refuses a time after now. A time that is given
// to the second stands for the end of that second, or for now if the second has not ended. Listings show whole seconds, so
// the listed time of a write would otherwise select the state before that write.
func ParsePast(text string, now time.Time) (time.Time, error) {
	t, err := Parse(text, now)
	if err != nil {
		return t, err
	}
	if t.After(now) {
		const layout = "2006-01-02 15:04:05 -07:00"
		return time.Time{}, foci.Errorf(foci.Invalid, "%q: %s is in the future; the time on this machine is %s", text, t.In(now.Location()).Format(layout), now.Format(layout))
	}
	if t.Nanosecond() == 0 && hasSeconds.MatchString(text) { // S3 lists whole seconds with the fraction .000.
		t = t.Add(min(time.Second-time.Nanosecond, now.Sub(t)))
	}
	return t, nil
}

var (
	hasSeconds = regexp.MustCompile(`^\s*@|\d:\d\d:\d\d`)
	unixTime   = regexp.MustCompile(`^@(\d+)(?:\.(\d{1,9}))?$`)
	bareNumber = regexp.MustCompile(`^\d+(\.\d+)?$`)
	yearLast   = regexp.MustCompile(`^\d{1,2}[/.-]\d{1,2}[/.-]\d{2,4}\b`)
)

func parse(text string, now time.Time) (time.Time, error) {
	if v, err := foci.ParseVersion(text); err == nil && !v.IsZero() {
		return time.Unix(0, v.Time), nil
	}
	if m := unixTime.FindStringSubmatch(text); m != nil {
		seconds, err := strconv.ParseInt(m[1], 10, 40)
		if err != nil {
			return time.Time{}, fmt.Errorf("%w, in seconds", errRange)
		}
		nanoseconds, _ := strconv.ParseInt((m[2] + "000000000")[:9], 10, 64) // The pattern matches only digits.
		return time.Unix(seconds, nanoseconds), nil
	}
	lower := strings.ToLower(text)
	switch {
	case lower == "null":
		return time.Time{}, errors.New("the version ID null contains no time; use the time that foci history prints")
	case bareNumber.MatchString(text):
		return time.Time{}, errors.New("a number alone is ambiguous; write a date as YYYY-MM-DD, or a Unix time as @SECONDS")
	case yearLast.MatchString(text):
		return time.Time{}, errors.New("the order of day and month is ambiguous; write the date as YYYY-MM-DD")
	}
	if t, ok, err := relative(lower, now); ok {
		return t, err
	}
	return calendar(lower, now)
}
