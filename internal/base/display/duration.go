package display

import (
	"math"
	"regexp"
	"time"

	"github.com/foci-store/foci"
)

// withDays matches a duration that starts with a number of days. The groups are the sign, the days and
// the smaller units.
var withDays = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*)?$`)

// ParseDuration parses the format of [time.ParseDuration] with an optional leading number of days, such as
// 30d or 1d12h. A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	standard := text
	if m := withDays.FindStringSubmatch(text); m != nil {
		if hours, err := time.ParseDuration(m[2] + "h"); err == nil && hours <= math.MaxInt64/24 {
			standard = m[1] + (24 * hours).String() + m[3]
		}
	}
	d, err := time.ParseDuration(standard)
	if err != nil {
		return 0, foci.Errorf(foci.Invalid, "%.80q: want a duration like 500ms, 2s, 90m, 12h or 30d", text)
	}
	return d, nil
}
