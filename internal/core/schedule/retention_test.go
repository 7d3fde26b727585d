package schedule

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// retain adds a backup to a series, and returns the backups that stay.
func retain(r Retention, times []int64, added time.Time) (kept []int64) {
	times = append(times, added.UnixNano())
	for i, keeps := range r.Keeps(times) {
		if keeps {
			kept = append(kept, times[i])
		}
	}
	return kept
}

func TestRetention(t *testing.T) {
	for _, c := range []struct {
		r    Retention
		text string
		want []string
	}{
		{Retention{Last: 2}, "last 2", []string{"03-11 06", "03-11 12"}},
		{Retention{Hourly: 3}, "3 hourly", []string{"03-11 00", "03-11 06", "03-11 12"}},
		{Retention{Daily: 3, Weekly: 3}, "3 daily, 3 weekly", []string{"02-23 00", "03-02 00", "03-09 00", "03-10 00", "03-11 00", "03-11 12"}},
		{Retention{Monthly: 12}, "12 monthly", []string{"01-15 00", "02-01 00", "03-01 00", "03-11 12"}},
	} {
		var times []int64
		last := time.Date(2026, 3, 11, 12, 0, 0, 0, time.UTC) // a Wednesday
		for now := time.Date(2026, 1, 15, 0, 0, 0, 0, time.UTC); !now.After(last); now = now.Add(6 * time.Hour) {
			times = retain(c.r, times, now)
		}
		var got []string
		for _, at := range times {
			got = append(got, time.Unix(0, at).UTC().Format("01-02 15"))
		}
		if !slices.Equal(got, c.want) || c.r.String() != c.text {
			t.Errorf("%v keeps %q, want %s to keep %q", c.r, got, c.text, c.want)
		}
	}
}

// Whatever the clock says, a backup displaces at most the former newest backup and one backup of each rule.
func TestRetentionWithWrongClocks(t *testing.T) {
	r, rng := Retention{Daily: 7, Weekly: 4}, rand.New(rand.NewPCG(1, 1))
	var times []int64
	for day := range 1000 {
		now := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
		if day > 30 && rng.IntN(5) == 0 {
			now = now.AddDate(rng.IntN(100)-50, 0, 0)
		}
		before := len(times)
		times = retain(r, times, now)
		if len(times) < max(before-2, min(day+1, 7)) || len(times) > 12 || times[len(times)-1] != now.UnixNano() {
			t.Fatalf("on day %d, %d backups became %d", day, before, len(times))
		}
	}
}
