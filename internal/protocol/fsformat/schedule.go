package fsformat

import (
	"strings"
	"time"
)

const (
	// ScheduledPrefix starts the names of the snapshots that a schedule takes and expires, and no other names.
	ScheduledPrefix = "auto-"
	// MinInterval is the shortest interval of a schedule.
	MinInterval = time.Minute
)

// Scheduled reports whether the schedule took the snapshot.
func (s *Snapshot) Scheduled() bool { return strings.HasPrefix(s.Name, ScheduledPrefix) }

// Schedule says how many snapshots to keep for each kind of period. The zero value turns the schedule off.
type Schedule struct {
	Every   time.Duration `json:"every_ns"` // Every is the length of a custom period, and Keep is its count.
	Keep    uint16        `json:"keep"`
	Hourly  uint16        `json:"hourly"`
	Daily   uint16        `json:"daily"`
	Weekly  uint16        `json:"weekly"`
	Monthly uint16        `json:"monthly"`
}

func (s *Schedule) counts() []*uint16 {
	return []*uint16{&s.Keep, &s.Hourly, &s.Daily, &s.Weekly, &s.Monthly}
}

// Total returns the highest number of snapshots that the schedule keeps.
func (s *Schedule) Total() (n int) {
	for _, count := range s.counts() {
		n += int(*count)
	}
	return n
}

// Valid reports whether a catalog may hold the schedule.
func (s *Schedule) Valid() bool {
	return s.Total() <= MaxSnapshots && (s.Keep == 0 && s.Every == 0 || s.Keep > 0 && s.Every >= MinInterval)
}

// Attempts records the work on the next scheduled snapshot. Its times are in Unix nanoseconds.
type Attempts struct {
	Since int64  // Since is when the schedule last changed or succeeded.
	Count uint32 // Count is the number of attempts that have begun since then.
	Began int64  // Began is when the last attempt began.
	Error string // Error says why the last finished attempt failed. It may hold any bytes.
}

func (w *writer) schedule(s Schedule, a Attempts) {
	w.uints(uint64(s.Every))
	for _, count := range s.counts() {
		w.uints(uint64(*count))
	}
	w.int(a.Since)
	w.uints(uint64(a.Count))
	w.int(a.Began)
	w.string(a.Error)
}

func (r *reader) schedule() (Schedule, Attempts) {
	s := Schedule{Every: time.Duration(r.size())}
	for _, count := range s.counts() {
		*count = uint16(r.upTo(MaxSnapshots))
	}
	r.require(s.Valid())
	return s, Attempts{Since: r.int(), Count: r.uint32(), Began: r.int(), Error: r.string()}
}
