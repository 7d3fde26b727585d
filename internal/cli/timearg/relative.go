package timearg

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// units maps each unit of a relative time to its length. Months and years have no fixed length.
var units = map[string]time.Duration{
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day,
	"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
}

var (
	amount  = regexp.MustCompile(`(\d+(?:\.\d+)?) ?([a-z]+)`)
	amounts = regexp.MustCompile(`^(in |\+|-)?((?:\d+(?:\.\d+)? ?[a-z]+ ?)+?)( ago)?$`)
)

// relative parses a time that counts from now, such as "2h ago" or "in 3 days". The result ok
// reports whether text has such a form.
func relative(text string, now time.Time) (t time.Time, ok bool, err error) {
	switch text {
	case "now":
		return now, true, nil
	case "yesterday":
		return now.Add(-day), true, nil
	case "tomorrow":
		return now.Add(day), true, nil
	case "today":
		return t, true, errors.New(`today could mean midnight or now; write "today 00:00" or now`)
	}
	m := amounts.FindStringSubmatch(text)
	if m == nil {
		return t, false, nil
	}
	sign, ago := m[1], m[3] != ""
	var total float64
	for _, part := range amount.FindAllStringSubmatch(m[2], -1) {
		unit, known := units[part[2]]
		if !known {
			return t, sign != "" || ago, fmt.Errorf("unknown unit %q; want seconds, minutes, hours, days or weeks", part[2])
		}
		n, _ := strconv.ParseFloat(part[1], 64) // The pattern matches only numbers.
		total += n * float64(unit)
	}
	switch {
	case total > float64(200*365*day):
		return t, true, errRange
	case sign == "" && !ago:
		return t, true, fmt.Errorf("a duration is not a point in time; write %q", strings.TrimSpace(m[2])+" ago")
	case sign != "" && ago:
		return t, true, errSpelling
	case ago || sign == "-":
		total = -total
	}
	return now.Add(time.Duration(total)), true, nil
}
