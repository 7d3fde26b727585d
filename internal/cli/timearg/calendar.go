package timearg

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
)

// The parts of the calendar formats. The input is in lower case.
const (
	weekday   = `(?:(?P<weekday>[a-z]{3,9}),? )?`
	monthName = `(?P<name>[a-z]{3,9})`
	dayNumber = `(?P<day>\d{1,2})`
	year      = `(?P<year>\d{4})`
	clock     = `(?P<hour>\d{1,2}):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,](?P<fraction>\d{1,9}))?)?(?: ?(?P<half>am|pm))?`
	zone      = `(?: ?(?P<zone>[a-z]{1,5}|[+-]\d\d(?::?\d\d)?))??`
)

// formats returns the calendar formats. They are compiled on first use, so that they do not delay the start of every command.
var formats = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		// RFC 3339 and its shorter forms
		regexp.MustCompile(`^` + year + `[-/](?P<month>\d{1,2})[-/]` + dayNumber + `(?:[t ]` + clock + `)?` + zone + `$`),
		// HTTP, date -R, and date in many locales
		regexp.MustCompile(`^` + weekday + dayNumber + ` ` + monthName + ` ` + year + `(?:,? ` + clock + `)?` + zone + `$`),
		// date in the C locale
		regexp.MustCompile(`^` + weekday + monthName + ` ` + dayNumber + ` ` + clock + zone + ` ` + year + `$`),
		// Dec 26, 2026 14:05
		regexp.MustCompile(`^` + weekday + monthName + ` ` + dayNumber + `,? ` + year + `(?:,? ` + clock + `)?` + zone + `$`),
		// a time of day
		regexp.MustCompile(`^(?:(?P<near>yesterday|today|tomorrow) )?` + clock + zone + `$`),
	}
})

// fields holds the named parts of a calendar format. A part that is absent is empty.
type fields map[string]string

// calendar parses a date, a time of day, or both.
func calendar(text string, now time.Time) (time.Time, error) {
	for _, format := range formats() {
		m := format.FindStringSubmatch(text)
		if m == nil {
			continue
		}
		f := fields{}
		for i, name := range format.SubexpNames() {
			f[name] = m[i]
		}
		offset, fixed, err := f.offset()
		if err != nil {
			return time.Time{}, err
		}
		if fixed {
			now = now.In(time.FixedZone("", offset))
		}
		wall, err := f.wall(now)
		switch {
		case err != nil:
			return time.Time{}, err
		case fixed:
			return wall.Add(-time.Duration(offset) * time.Second), nil
		}
		return local(wall, f["zone"], now.Location())
	}
	return time.Time{}, errSpelling
}

// offset returns the zone's offset from UTC in seconds. The result fixed is false if the zone is
// absent or is an abbreviation such as CET.
func (f fields) offset() (seconds int, fixed bool, err error) {
	z := f["zone"]
	switch {
	case z == "z" || z == "utc" || z == "gmt":
		return 0, true, nil
	case z == "" || z[0] != '+' && z[0] != '-':
		return 0, false, nil
	}
	hours, minutes := number(z[1:3]), number(strings.TrimPrefix(z[3:], ":"))
	if hours > 14 || minutes > 59 {
		return 0, false, fmt.Errorf("no time zone has the offset %s", z)
	}
	if seconds = hours*3600 + minutes*60; z[0] == '-' {
		seconds = -seconds
	}
	return seconds, true, nil
}

// wall returns the date and the time of day as if they were in UTC.
func (f fields) wall(now time.Time) (time.Time, error) {
	date, err := f.date(now)
	if err != nil {
		return date, err
	}
	hour, minute, second := number(f["hour"]), number(f["minute"]), number(f["second"])
	if hour > 23 || minute > 59 || second > 59 || f["half"] != "" && (hour == 0 || hour > 12) {
		return date, errors.New("the time of day does not exist")
	}
	switch f["half"] {
	case "am":
		hour %= 12
	case "pm":
		hour = hour%12 + 12
	}
	return date.Add(time.Duration(hour*3600+minute*60+second)*time.Second + time.Duration(nanoseconds(f["fraction"]))), nil
}

// date returns the start of the day as if it were in UTC.
func (f fields) date(now time.Time) (time.Time, error) {
	if f["year"] == "" {
		y, m, d := now.Date()
		return time.Date(y, m, d+map[string]int{"yesterday": -1, "tomorrow": 1}[f["near"]], 0, 0, 0, 0, time.UTC), nil
	}
	month := time.Month(number(f["month"]))
	for m := time.January; m <= time.December && f["name"] != ""; m++ {
		if abbreviates(f["name"], m) {
			month = m
		}
	}
	date := time.Date(number(f["year"]), month, number(f["day"]), 0, 0, 0, 0, time.UTC)
	switch {
	case date.Month() != month || date.Day() != number(f["day"]):
		return date, errors.New("the date does not exist; write it as YYYY-MM-DD")
	case !abbreviates(f["weekday"], date.Weekday()):
		return date, fmt.Errorf("%s is a %v", date.Format(time.DateOnly), date.Weekday())
	}
	return date, nil
}

func abbreviates(short string, full fmt.Stringer) bool {
	return strings.HasPrefix(strings.ToLower(full.String()), short)
}

// local returns the time at which the clocks of loc show wall. If abbreviation is not empty, it must
// be the name of loc's zone at that time. Other abbreviations are refused, because several zones
// share names such as CST and IST.
func local(wall time.Time, abbreviation string, loc *time.Location) (time.Time, error) {
	var found time.Time
	// The offsets of the neighboring days include both sides of a change to or from summer time.
	for _, near := range []time.Time{wall.Add(-day), wall.Add(day)} {
		_, offset := near.In(loc).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(loc)
		name, actual := t.Zone()
		if actual != offset || abbreviation != "" && !strings.EqualFold(name, abbreviation) {
			continue
		}
		if !found.IsZero() && !found.Equal(t) {
			return time.Time{}, fmt.Errorf("this local time occurs twice, because the clocks were set back; add %s or %s", found.Format("-07:00"), t.Format("-07:00"))
		}
		found = t
	}
	switch {
	case !found.IsZero():
		return found, nil
	case abbreviation != "":
		return found, fmt.Errorf("%s is not the local time zone at that time; use UTC or an offset such as +01:00", strings.ToUpper(abbreviation))
	}
	return found, errors.New("this local time does not exist, because the clocks were set forward; add an offset such as +01:00")
}
