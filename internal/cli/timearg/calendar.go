package timearg

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// layouts lists the calendar formats. Each format can end with a time zone, unless the word ZONE marks another position
// for the zone. Package time also accepts a fraction after the seconds.
var layouts = []string{
	time.DateOnly, "2006-01-02 15:04", time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05",
	"Mon, 2 Jan 2006 15:04:05", // HTTP, and date -R
	// The output of date in the C locale, and in English locales
	"Mon Jan 2 15:04:05ZONE 2006", "Mon Jan 2 03:04:05 PMZONE 2006", "Mon 2 Jan 15:04:05ZONE 2006",
	"Mon 2 Jan 2006 15:04:05", "Mon 2 Jan 2006 03:04:05 PM",
}

// namedZone is the layout of an abbreviation such as CET.
const namedZone = " MST"

// zones lists the formats of a zone. The offsets come before namedZone, because namedZone would parse +03 as a name.
var zones = []string{"", "Z07:00", " Z07:00", "Z0700", " Z0700", "Z07", " Z07", namedZone}

// calendar parses a date, a time of day, or both.
func calendar(text string, now time.Time) (time.Time, error) {
	text = strings.ToUpper(text)
	for _, layout := range layouts {
		before, after, _ := strings.Cut(layout, "ZONE")
		for _, zone := range zones {
			t, err := time.Parse(before+zone+after, text)
			switch {
			case err != nil:
			case strings.HasPrefix(layout, "Mon") && !strings.EqualFold(text[:3], t.Format("Mon")):
				return t, fmt.Errorf("%s is a %v", t.Format(time.DateOnly), t.Weekday())
			default:
				return inZone(t, zone, now.Location())
			}
		}
	}
	return timeOfDay(text, now)
}

// timeOfDay parses a time without a date, such as 14:05 or YESTERDAY 18:00.
func timeOfDay(text string, now time.Time) (time.Time, error) {
	days := 0
	for word, n := range map[string]int{"YESTERDAY ": -1, "TODAY ": 0, "TOMORROW ": 1} {
		if strings.HasPrefix(text, word) {
			days, text = n, text[len(word):]
			break
		}
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			year, month, day := now.Date()
			return local(time.Date(year, month, day+days, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC), "", now.Location())
		}
	}
	return time.Time{}, errSpelling
}

// inZone corrects a time that was parsed with the given format of a zone. Package time would invent an offset for an
// unknown abbreviation.
func inZone(t time.Time, zone string, loc *time.Location) (time.Time, error) {
	wall := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
	switch name, _ := t.Zone(); {
	case zone == "":
		return local(wall, "", loc)
	case zone != namedZone:
		return t, nil
	case name == "UTC" || name == "GMT":
		return wall, nil
	default:
		return local(wall, name, loc)
	}
}

// local returns the time at which the clocks of loc show the given wall-clock time. If abbreviation is not empty, it
// must be the name of loc's zone at that time. Other abbreviations are refused, because several zones share names such
// as CST and IST.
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
