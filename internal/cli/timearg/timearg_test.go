package timearg

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // The tests must not depend on the machine's zone files.

	"github.com/foci-store/foci"
)

// berlinNow is Saturday, 2026-12-26 14:30:00 UTC.
func berlinNow(t testing.TB) time.Time {
	loc, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(2026, 12, 26, 15, 30, 0, 0, loc)
}

var versionID = foci.Version{Time: 1798293909_000000123, Nonce: 7}.String()

var accepted = map[string]string{
	"2026-12-26T14:05:09Z":                "2026-12-26T14:05:09.999999999Z",
	"2026-12-26T14:05:09.25+02:00":        "2026-12-26T12:05:09.25Z",
	"2026-12-26 14:05":                    "2026-12-26T13:05:00Z",
	" 2026-12-26  14:05:09 ":              "2026-12-26T13:05:09.999999999Z",
	"2026-12-26 14:05 UTC":                "2026-12-26T14:05:00Z",
	"2026-12-26 08:05:09 -0530":           "2026-12-26T13:35:09.999999999Z",
	"2026-12-26T14:05:09,000000001+00:00": "2026-12-26T14:05:09.000000001Z",
	"2026-12-26":                          "2026-12-25T23:00:00Z",
	"2026-12-26 UTC":                      "2026-12-26T00:00:00Z",
	"2026-10-25 02:30 CEST":               "2026-10-25T00:30:00Z",
	"2026-10-25 02:30 CET":                "2026-10-25T01:30:00Z",
	"Sat Dec 26 14:05:09 UTC 2026":        "2026-12-26T14:05:09.999999999Z",
	"Sat Dec  5 14:05:09 CET 2026":        "2026-12-05T13:05:09.999999999Z",
	"Sat Dec 26 12:05:09 AM UTC 2026":     "2026-12-26T00:05:09.999999999Z",
	"Sat 26 Dec 2026 02:05:09 PM CET":     "2026-12-26T13:05:09.999999999Z",
	"Sat, 26 Dec 2026 14:05:09 GMT":       "2026-12-26T14:05:09.999999999Z",
	"Sat, 26 Dec 2026 14:05:09 +0100":     "2026-12-26T13:05:09.999999999Z",
	"Sat 26 Dec 14:05:09 GMT 2026":        "2026-12-26T14:05:09.999999999Z",
	"Sat Dec 26 14:05:09 +03 2026":        "2026-12-26T11:05:09.999999999Z",
	"2026-12-26T14:05:09.000Z":            "2026-12-26T14:05:09.999999999Z",
	"2026-12-26 14:05+01:00":              "2026-12-26T13:05:00Z",
	"15:30:00":                            "2026-12-26T14:30:00Z",
	"14:05":                               "2026-12-26T13:05:00Z",
	"yesterday 18:00":                     "2026-12-25T17:00:00Z",
	"yesterday":                           "2026-12-25T14:30:00Z",
	"now":                                 "2026-12-26T14:30:00Z",
	"2h ago":                              "2026-12-26T12:30:00Z",
	"1h30m ago":                           "2026-12-26T13:00:00Z",
	"1 week 2 days ago":                   "2026-12-17T14:30:00Z",
	"-1.5h":                               "2026-12-26T13:00:00Z",
	"@1798293909":                         "2026-12-26T14:05:09.999999999Z",
	"@1798293909.5":                       "2026-12-26T14:05:09.5Z",
	versionID:                             "2026-12-26T14:05:09.000000123Z",
}

var refused = map[string]string{
	"":                              "not a valid time",
	"soon":                          "not a valid time",
	"in 2h ago":                     "not a valid time",
	strings.Repeat("9", 1000):       "not a valid time",
	"01/02/2026":                    "order of day and month",
	"1.2.26 14:05":                  "order of day and month",
	"20261226":                      "number alone",
	"1798293909":                    "@SECONDS",
	"@1798293909000":                "out of range",
	"1969-12-31":                    "out of range",
	"9999-01-01":                    "out of range",
	"99999999999999999999 days ago": "out of range",
	"2h":                            `"2h ago"`,
	"2 months ago":                  "unknown unit",
	"today":                         "midnight or now",
	"null":                          "contains no time",
	"2026-02-30":                    "not a valid time",
	"2026-26-12":                    "not a valid time",
	"26 Foo 2026":                   "not a valid time",
	"2026-12-26 24:05":              "not a valid time",
	"13:05 pm":                      "not a valid time",
	"2026-12-26 14:05 +25:00":       "not a valid time",
	"2026-12-26 08:05 GMT+3":        "not the local time zone",
	"2026-12-26 08:05 CST":          "CST is not the local time zone",
	"2026-12-26 08:05 CEST":         "CEST is not the local time zone",
	"Fri, 26 Dec 2026 14:05:09 GMT": "is a Saturday",
	"2026-10-25 02:30":              "add +02:00 or +01:00",
	"2026-03-29 02:30":              "set forward",
	"2026-12-26 15:30:01":           "in the future",
	"tomorrow":                      "in the future",
}

func TestAcceptedSpellings(t *testing.T) {
	for text, want := range accepted {
		if got, err := ParsePast(text, berlinNow(t)); err != nil || got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("%q: got %v, %v; want %s", text, got.UTC(), err, want)
		}
	}
}

func TestRefusedSpellings(t *testing.T) {
	for text, want := range refused {
		if got, err := ParsePast(text, berlinNow(t)); foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

func TestParseAllowsTheFuture(t *testing.T) {
	now := berlinNow(t)
	for _, text := range []string{"in 30 days", "+30d", "2027-01-25 15:30"} {
		if got, err := Parse(text, now); err != nil || got.Sub(now) != 30*day {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

// FuzzParsePast checks that an accepted time is in range and survives a round trip through RFC 3339. A whole second may
// read back as the end of that second.
func FuzzParsePast(f *testing.F) {
	for _, samples := range []map[string]string{accepted, refused} {
		for text := range samples {
			f.Add(text)
		}
	}
	now := berlinNow(f)
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParsePast(text, now)
		if err != nil {
			if foci.KindOf(err) != foci.Invalid || len(err.Error()) > 1000 {
				t.Fatalf("%q: %v", text, err)
			}
			return
		}
		again, err := ParsePast(got.UTC().Format(time.RFC3339Nano), now)
		if err != nil || !again.Equal(got) && got.Nanosecond() != 0 || again.Unix() != got.Unix() || got.After(now) || got.UnixNano() < 0 {
			t.Fatalf("%q is %v, which reads back as %v, %v", text, got, again, err)
		}
	})
}
