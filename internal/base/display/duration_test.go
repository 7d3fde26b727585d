package display

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "1.5s": 1500 * time.Millisecond, "30d": 720 * time.Hour, "1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour, "-1d1h": -25 * time.Hour,
	} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%s is %v (%v), want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "30", "d", ".d", "1d2", "1dd", "1ds", "1d-1h", "1d1d", "106752d", "106751d24h", "213504d"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}

// FuzzUnits checks that every Go duration keeps its value, and that no size overflows.
func FuzzUnits(f *testing.F) {
	for _, seed := range []string{"30d", "1d12h", "-1.5h", "256MB", "1.5 GiB"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseDuration(text)
		if want, goErr := time.ParseDuration(text); goErr == nil && (err != nil || got != want) {
			t.Errorf("%q is %v (%v), want %v", text, got, err, want)
		}
		if got < 0 && text[0] != '-' {
			t.Errorf("%q overflows to %v", text, got)
		}
		if size := Size(0); size.Set(text) == nil && size < 0 {
			t.Errorf("%q overflows to %d bytes", text, size)
		}
	})
}
