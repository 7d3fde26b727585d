package growth

import (
	"encoding/json"
	"testing"
)

// only returns bytes if the condition holds, and otherwise zero.
func only(condition bool, bytes int64) int64 {
	if condition {
		return bytes
	}
	return 0
}

// TestPerDay checks the estimate in every hour from the hour "from" on. The node has half of the ring, so 10 bytes in an hour
// are 480 bytes a day for the group.
func TestPerDay(t *testing.T) {
	for name, test := range map[string]struct {
		step func(hour int64, r *Reading)
		from int64
		want float64
	}{
		"steady":              {func(_ int64, r *Reading) { r.Bytes += 10 }, day, 480},
		"shrinking":           {func(_ int64, r *Reading) { r.Bytes -= 10 }, day, 0},
		"early burst":         {func(h int64, r *Reading) { r.Bytes += 10 + only(h > 9 && h <= 15, 1e9) }, day, 480},
		"burst of a day":      {func(h int64, r *Reading) { r.Bytes += only(h/day == 9, 1e9) }, day, 0},
		"one deletion":        {func(h int64, r *Reading) { r.Bytes += 10 - only(h == 200, 1e9) }, day, 480},
		"nightly job":         {func(h int64, r *Reading) { r.Bytes += only(h%day == 3, 240) }, 4 * day, 480},
		"weekly job":          {func(h int64, r *Reading) { r.Bytes += only(h%week == 3, 7*240) }, 4 * week, 480},
		"nightly compaction":  {func(h int64, r *Reading) { r.Bytes = h % day * 1000 }, 4 * day, 0},
		"deleted every week":  {func(h int64, r *Reading) { r.Bytes = h % week * 1000 }, 2 * week, 0},
		"new workload":        {func(h int64, r *Reading) { r.Bytes += only(h > 30*day, 10) }, 33 * day, 480},
		"clock jumps":         {func(h int64, r *Reading) { r.Bytes, r.Hour = h*10, r.Hour+only(h == 50, 1e5) }, day, 480},
		"down for five hours": {func(h int64, r *Reading) { r.Hour, r.Bytes = 1000+h/6*6, h/6*60 }, day, 480},
		"long refill": {func(h int64, r *Reading) {
			r.Moving = h/week == 1
			r.Bytes += 10 + only(r.Moving, 1e9)
		}, day, 480},
		"many short moves": {func(h int64, r *Reading) {
			r.Share = 0.5 + float64(h/5)/1000
			r.Bytes = int64(r.Share * 1e9)
		}, 2 * day, 0},
		"disks that join": {func(h int64, r *Reading) { r.Basis, r.Bytes = string(rune(h/5)), h/5*1e9 }, 2 * day, 0},
	} {
		var history History
		r := Reading{Share: 0.5}
		for hour := range int64(6 * week) {
			r.Hour = 1000 + hour
			test.step(hour, &r)
			history.Add(r)
			got, known := history.PerDay()
			if hour < day && known || hour >= test.from && (!known || got != test.want) || len(history.Hours) > 4*week {
				t.Errorf("%s: hour %d: %v bytes a day (known: %v) from %d hours, want %v", name, hour, got, known, len(history.Hours), test.want)
				break
			}
		}
	}
}

func FuzzHistory(f *testing.F) {
	f.Add([]byte(`{"last":{"hour":1,"bytes":7,"share":1},"hours":[1,-2]}`), int64(40), int64(900))
	f.Fuzz(func(t *testing.T, stored []byte, hour, bytes int64) {
		var h History
		if json.Unmarshal(stored, &h) != nil {
			return
		}
		h.Add(Reading{Hour: hour, Bytes: bytes, Share: 1})
		if got, _ := h.PerDay(); !(got >= 0) {
			t.Errorf("the rate is %v", got)
		}
	})
}
