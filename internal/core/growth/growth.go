// Package growth estimates how fast the data of a group grows, from hourly readings of one node's backends.
//
// A [History] holds the growth of the whole group in each observed hour. It leaves out the hours in which data has moved
// between disks, so a rebalance or a refill is not growth. The history stays valid when the node's share changes.
//
// The package has no I/O, goroutines, locks or clock. The caller does the following, in order:
//
//  1. Load the saved History, or begin with the zero value.
//  2. Call [History.Add] once in each hour, and save the History.
//  3. Multiply [History.PerDay] by a backend's share of the ring to get the backend's rate.
package growth

import "slices"

// These lengths are in hours.
const (
	day  = 24
	week = 7 * day
)

// periods is the number of equal periods that an estimate compares.
const periods = 4

// Reading describes a node's working backends in one group.
type Reading struct {
	Hour  int64   `json:"hour"` // Hour counts the hours since 1970.
	Bytes int64   `json:"bytes"`
	Share float64 `json:"share"` // Share is the backends' part of the group's ring.
	// Basis names the disks and the method behind Bytes. Only readings with the same basis can be compared.
	Basis string `json:"basis"`
	// Moving reports that the group is copying existing data.
	Moving bool `json:"moving,omitempty"`
}

// History is the recent growth of a group. Its JSON form is stored.
type History struct {
	Last Reading `json:"last"`
	// Hours has the growth in bytes for up to four weeks, oldest first.
	Hours []int64 `json:"hours"`
}

// Add records a reading. The growth since the last reading is spread over the hours between them, so the node may have
// been down meanwhile. A gap of more than a week is left out, because it may be a jump of the clock.
func (h *History) Add(r Reading) {
	last, hours := h.Last, r.Hour-h.Last.Hour
	if hours == 0 {
		return
	}
	h.Last = r
	if hours < 0 || hours > week || r.Moving || last.Moving || r.Basis != last.Basis || r.Share != last.Share || r.Share <= 0 {
		return
	}
	for range hours {
		h.Hours = append(h.Hours, int64(float64(r.Bytes-last.Bytes)/r.Share)/hours)
	}
	h.Hours = h.Hours[max(0, len(h.Hours)-periods*week):]
}

// PerDay returns the group's sustained growth in bytes per day, which is never negative. It reports false until a day has
// been observed.
//
// The result is the higher of two rates. The first rate covers the whole history, and so includes weekly jobs. The
// second rate covers the last four days, and so reflects a new workload. The four-day rate counts only growth beyond
// the highest earlier size. Otherwise data that is written and deleted again every week would look like growth.
func (h *History) PerDay() (bytes float64, known bool) {
	if len(h.Hours) < day {
		return 0, false
	}
	sizes, peaks := make([]int64, len(h.Hours)+1), make([]int64, len(h.Hours)+1)
	for i, grown := range h.Hours {
		sizes[i+1] = sizes[i] + grown
		peaks[i+1] = max(peaks[i], sizes[i+1])
	}
	period := len(h.Hours) / periods
	if period > day { // Use whole days, so that a daily load pattern does not skew the result.
		period -= period % day
	}
	return max(0, sustained(sizes, period), sustained(peaks, min(period, day))), true
}

// sustained returns the highest daily rate that at least three of the last four periods have reached. A short burst
// raises at most two periods, and one large deletion lowers only one period, so neither changes the result.
func sustained(sizes []int64, period int) float64 {
	var grown [periods]int64
	for i := range grown {
		end := len(sizes) - 1 - i*period
		grown[i] = sizes[end] - sizes[end-period]
	}
	slices.Sort(grown[:])
	return float64(grown[1]) * day / float64(period)
}
